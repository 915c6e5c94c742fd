"""One module for each command: it parses the options, gets the answer and prints it."""
