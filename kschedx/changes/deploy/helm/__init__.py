"""The commands of Helm in a script: what they read, render, apply and wait for."""
