"""The project, which is also its only app."""
