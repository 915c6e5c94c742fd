import pytest

from kschedx.model.api.node import normalize_image_name


@pytest.mark.parametrize(
    ("image", "expected"),
    [
        ("nginx", "nginx:latest"),
        ("nginx:1", "nginx:1"),
        ("host:5000/nginx", "host:5000/nginx:latest"),
        ("host:5000/nginx:1", "host:5000/nginx:1"),
        ("nginx@sha256:abc", "nginx@sha256:abc"),
        ("", ":latest"),
    ],
)
def test_image_name_is_normalized_as_nodes_report_it(image: str, expected: str) -> None:
    assert normalize_image_name(image) == expected
