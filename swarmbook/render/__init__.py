"""Render data as text, tables, drawings and widgets."""
