"""Volume claims, their StorageClasses, and the volumes that are attached to nodes."""
