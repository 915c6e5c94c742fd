"""The replay of Kueue's admission. `replay_admission` in replay.py is its entry."""
