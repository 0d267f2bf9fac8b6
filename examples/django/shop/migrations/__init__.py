"""Changes of the schema. The previous release must keep working after each one."""
