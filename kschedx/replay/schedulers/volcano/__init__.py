"""A model of the Volcano batch scheduler, version 1.15."""
