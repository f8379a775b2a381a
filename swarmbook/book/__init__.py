"""The book, its steps, and their planning and approval."""
