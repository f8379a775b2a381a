"""SQL scripts, sessions and schema definitions, for migrations and schema changes."""
