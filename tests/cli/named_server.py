"""A stand-in for an API server that has nothing but an address."""

from tests.input.live.listing_server import ListingServer


class Server(ListingServer):
    def close(self):
        pass
