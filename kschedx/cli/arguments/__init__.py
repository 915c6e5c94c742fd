"""The options that commands share, kubectl's spellings of them, and shell completion."""
