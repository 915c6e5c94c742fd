"""The one assessment of any change: its risks and its doubts."""
