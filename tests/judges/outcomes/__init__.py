"""The closed loop: fix 1 is made on a real control plane, and compared with its outcome."""
