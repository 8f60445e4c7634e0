"""The rows of table.py: one file for each interface, and what they share."""
