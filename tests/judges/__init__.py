"""Programs that judge kschedx from outside, and generators of cases for them: see README.md."""
