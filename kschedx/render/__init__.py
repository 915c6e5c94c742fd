"""The output formats of reports. They know no scheduler plugin and only show a report's text."""
