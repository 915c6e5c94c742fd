"""The answer of `kschedx check`, for plain manifests and for repositories."""
