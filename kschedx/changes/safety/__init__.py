"""The one assessment of any change: its risks, its doubts and its fixes."""
