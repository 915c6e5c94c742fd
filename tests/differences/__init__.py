"""`make differences`: what a user would notice between an earlier commit and the work tree."""
