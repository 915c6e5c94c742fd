"""The answer of `kschedx try`, and the steps that all answers about a change share."""
