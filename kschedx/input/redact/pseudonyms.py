"""Chooses the pseudonyms for a redacted snapshot, such as "node-07" for a node's name.

Equal strings get the same pseudonym, and sort order is kept. So a node's name still equals its
hostname label, and ties are broken as before. Integers become other integers in the same order,
because selectors compare them (Gt, Lt).

This takes two passes over the objects. `Collector` first gathers all strings, and `Pseudonyms` then
replaces them.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final, Protocol

from kschedx.base.lazy_regex import lazy_compile
from kschedx.input.redact import public_words
from kschedx.model.api.label_syntax import (
    has_label_value_syntax,
    label_key_error,
    label_value_error,
)
from kschedx.model.api.node import shorten_image_digest
from kschedx.model.api.numbers import parse_integer

LABEL_VALUE: Final = "value"
"""The `role` that marks a string as a label value, and the prefix of its pseudonym."""

_GCE_ZONE: Final = lazy_compile(r"([a-z]+-[a-z]+\d+)-([a-z])")
"""Pattern that splits a GCE zone name, such as "us-central1-a", into region and letter.

The scheduler derives a volume's region from the zone name.
"""
_FIRST_NUMBER: Final = 1_000_000
"""The first integer that serves as the pseudonym of an integer."""
_MAX_VALUE_LENGTH: Final = 63
"""The maximum length of a valid label value."""


class StringVisitor(Protocol):
    """A visitor that gets each string of an object and returns its replacement."""

    def keeps(self, text: str) -> bool:
        """Return whether this string is never replaced, wherever it occurs."""

    def text(self, text: str, role: str) -> str:
        """Return the replacement for a name or label value.

        `role` says what the string stands for, such as "node". It is used only as a readable prefix
        of the replacement.
        """

    def key(self, key: str) -> str:
        """Return the replacement for the key of a label or a taint."""

    def word(self, word: str) -> str:
        """Return the replacement for a device attribute's name, as a valid CEL identifier."""

    def image(self, image: str) -> str:
        """Return the replacement for the name of a container image."""


class Collector:
    """A visitor that collects all strings of an object and changes none of them."""

    def __init__(self, roles: Iterable[str], kept: Collection[str] = ()) -> None:
        """Start with no collected strings.

        `roles` lists what a string can stand for, such as "node" or "name", with the most specific
        first. `kept` holds strings to leave unredacted, in addition to those in public_words.py.
        """
        self.kept = public_words.TEXTS | frozenset(kept)
        self._ranks = {role: rank for rank, role in enumerate(roles)}
        self.texts: dict[str, str] = {}
        """Maps each collected string to what it stands for, such as "node" or "name".

        If a string stands for several things, the most specific one is kept.
        """
        self.values: set[str] = set()
        """The collected strings that are used as label values."""
        self.keys: set[str] = set()
        """The keys of labels and taints."""
        self.words: set[str] = set()
        """The names of device attributes, and other identifiers in CEL expressions."""
        self.images: set[str] = set()

    def keeps(self, text: str) -> bool:
        return text in self.kept

    def text(self, text: str, role: str) -> str:
        if text in self.kept:
            return text
        zone = _GCE_ZONE.fullmatch(text)
        if zone is not None:  # a zone's pseudonym is built from that of its region
            self.text(zone[1], "region")
        if role == LABEL_VALUE:
            self.values.add(text)
        earlier_role = self.texts.get(text)
        if earlier_role is None or self._rank(role) < self._rank(earlier_role):
            self.texts[text] = role
        return text

    def _rank(self, role: str) -> int:
        """Return a number that is lower for a more specific role."""
        return self._ranks.get(role, len(self._ranks))

    def key(self, key: str) -> str:
        self.keys.add(key)
        return key

    def word(self, word: str) -> str:
        self.words.add(word)
        return word

    def image(self, image: str) -> str:
        self.images.add(image)
        return image


class Pseudonyms:
    """A visitor that replaces each collected string with its pseudonym."""

    def __init__(self, collected: Collector, composed: Mapping[str, tuple[str, ...]]) -> None:
        """Assign a pseudonym to every collected string.

        `composed` maps names that are built from other names, such as "db-0", to their parts. Each
        part is replaced separately, and ordinals are kept.
        """
        self._collected = collected
        # No pseudonym may equal one of the original strings.
        taken = {*collected.texts, *collected.keys, *collected.words, *collected.images}
        # UIDs break ties in the order of their text, so even a UID of only digits is not a number.
        self._texts = _integer_pseudonyms(
            text for text, role in collected.texts.items() if role != "uid"
        )
        texts_by_prefix: dict[str, list[str]] = {}
        for text, role in collected.texts.items():
            if text not in self._texts and text not in composed and not _GCE_ZONE.fullmatch(text):
                # The ID of an AWS volume is valid only with "vol-" in front.
                prefix = "vol" if text.startswith("vol-") else role
                texts_by_prefix.setdefault(prefix, []).append(text)
        for prefix, texts in texts_by_prefix.items():
            self._texts |= _numbered_pseudonyms(prefix, texts, taken)
        for text, role in collected.texts.items():
            # Keep the slash, because it shows that this is no CSI driver.
            if role == "driver" and "/" in text:
                self._texts[text] = f"example.com/{self._texts[text]}"
            if (zone := _GCE_ZONE.fullmatch(text)) is not None and text not in composed:
                region, letter = zone.groups()
                self._texts[text] = f"{self._texts[region]}-{letter}"
        self._assign_composed_names(composed)
        for text in collected.values:
            self._texts[text] = _preserve_invalidity(text, self._texts[text])
        self._keys = self._key_pseudonyms(taken)
        self._words = _attribute_pseudonyms(collected.words - public_words.DEVICE_WORDS, taken)
        self._images = _image_pseudonyms(collected.images, taken)

    def _assign_composed_names(self, composed: Mapping[str, tuple[str, ...]]) -> None:
        """Build the pseudonym of each name such as "data-db-0" from the pseudonyms of its parts."""
        used = set(self._texts.values())
        for text in sorted(composed, key=len):  # a part, such as "db-0", may be composed itself
            new_parts = []
            for position, part in enumerate(composed[text]):
                is_ordinal = position > 0 and part.isdecimal()
                is_kept = is_ordinal or self.keeps(part)
                new_parts.append(part if is_kept else self._texts.get(part, "name"))
            pseudonym = "-".join(new_parts)
            while pseudonym in used:  # each text needs a pseudonym of its own
                pseudonym += "x"
            used.add(pseudonym)
            self._texts[text] = pseudonym

    def _key_pseudonyms(self, taken: set[str]) -> dict[str, str]:
        """Return pseudonyms for the keys of labels and taints that are not public.

        A well-known domain such as node.kubernetes.io is kept, and an invalid key stays invalid.
        """
        private_keys = self._collected.keys - public_words.KEYS - self._collected.kept
        pseudonyms = _numbered_pseudonyms("label", private_keys, taken)
        for key in private_keys:
            domain = key.rpartition("/")[0]
            if domain in public_words.KEY_DOMAINS:
                pseudonyms[key] = f"{domain}/{pseudonyms[key]}"
            elif label_key_error(key):
                pseudonyms[key] = f"!{pseudonyms[key]}"
        return pseudonyms

    def keeps(self, text: str) -> bool:
        return self._collected.keeps(text)

    def text(self, text: str, role: str) -> str:
        """Return the pseudonym of a string. Raises KeyError if it was not collected."""
        return text if text in self._collected.kept else self._texts[text]

    def key(self, key: str) -> str:
        return self._keys.get(key, key)

    def word(self, word: str) -> str:
        return self._words.get(word, word)

    def image(self, image: str) -> str:
        return self._images[image]

    def all(self) -> Iterator[str]:
        """Yield every assigned pseudonym and every string that is kept unchanged."""
        yield from self._collected.kept
        yield from self._texts.values()
        yield from self._keys.values()
        yield from self._words.values()
        yield from self._images.values()


def _numbered_pseudonyms(prefix: str, texts: Iterable[str], taken: set[str]) -> dict[str, str]:
    """Map the sorted strings to "PREFIX-001", "PREFIX-002" and so on, avoiding names in `taken`."""
    ordered = sorted(texts)
    width = len(str(len(ordered)))
    infix = ""
    while True:
        pseudonyms = [f"{prefix}-{infix}{n:0{width}}" for n in range(1, len(ordered) + 1)]
        if taken.isdisjoint(pseudonyms):
            return dict(zip(ordered, pseudonyms, strict=True))
        infix += "r"  # a real node may be called "node-1", so try "node-r1" next


def _attribute_pseudonyms(words: Iterable[str], taken: set[str]) -> dict[str, str]:
    """Map the names of device attributes to CEL identifiers such as "attribute_1"."""
    taken_with_dashes = {text.replace("_", "-") for text in taken}
    with_dashes = _numbered_pseudonyms("attribute", words, taken_with_dashes)
    return {word: pseudonym.replace("-", "_") for word, pseudonym in with_dashes.items()}


def _integer_pseudonyms(texts: Iterable[str]) -> dict[str, str]:
    """Map strings that are integers to other integers, keeping their numeric order.

    Two spellings of one number, such as "07" and "7", become two spellings of one new number.
    """
    by_value: dict[int, list[str]] = {}
    for text in texts:
        value = parse_integer(text)
        if value is not None:
            by_value.setdefault(value, []).append(text)
    # Find a range for the new numbers that has none of the original ones.
    first = _FIRST_NUMBER
    while any(first <= abs(value) <= first + len(by_value) for value in by_value):
        first += _FIRST_NUMBER
    pseudonyms = {}
    for rank, value in enumerate(sorted(by_value)):
        # Of two negative numbers, the smaller one needs the larger magnitude.
        magnitude = first + (rank if value >= 0 else len(by_value) - rank)
        spellings = sorted(by_value[value], key=lambda text: (len(text), text))
        for zeros, text in enumerate(spellings):
            sign = text[0] if value and text[0] in "+-" else ""
            pseudonyms[text] = f"{sign}{'0' * zeros}{magnitude}"
    return pseudonyms


def _preserve_invalidity(value: str, pseudonym: str) -> str:
    """Return the pseudonym for a label value, made invalid if the original value is invalid.

    For example, a value that is too long gets a pseudonym that is too long.
    """
    # The pseudonym of an integer must stay an integer, because selectors compare those.
    if not label_value_error(value) or parse_integer(value) is not None:
        return pseudonym
    if len(value.encode()) > _MAX_VALUE_LENGTH:
        pseudonym = pseudonym.ljust(_MAX_VALUE_LENGTH + 1, "x")
    return pseudonym if has_label_value_syntax(value) else f"!{pseudonym}"


def split_image(image: str) -> tuple[str, str, str]:
    """Split an image name into (repository, ":tag" or "", "@digest" or "")."""
    rest, at, digest = image.partition("@")
    repository, colon, tag = rest.rpartition(":")
    if not colon or "/" in tag:  # a port, not a tag
        repository = rest
        colon = ""
        tag = ""
    return repository, colon + tag, at + digest


def _image_pseudonyms(images: Iterable[str], taken: set[str]) -> dict[str, str]:
    """Map image names to names such as "registry.example/image-1:tag-2".

    The repository, the tag and the digest are replaced separately, so that equal parts stay equal.
    """
    names = sorted(images)  # a short name comes before the full one that it stands for
    full_by_short_name = {shorten_image_digest(image): image for image in names}
    parts = {image: split_image(full_by_short_name.get(image, image)) for image in names}
    repositories = {repository for repository, _, _ in parts.values()}
    tags = {tag.removeprefix(":") for _, tag, _ in parts.values()} - {"", "latest"}
    digests = sorted({digest for _, _, digest in parts.values() if digest})
    new_repositories = _numbered_pseudonyms("image", repositories, taken)
    new_tags = _numbered_pseudonyms("tag", tags, taken)
    new_digests = {digest: f"@sha256:{number:064x}" for number, digest in enumerate(digests, 1)}
    pseudonyms = {}
    for image, (repository, tag, digest) in parts.items():
        pseudonym = f"registry.example/{new_repositories[repository]}" if repository else ""
        if tag:
            bare_tag = tag.removeprefix(":")
            pseudonym += f":{new_tags.get(bare_tag, bare_tag)}"
        pseudonyms[image] = pseudonym + new_digests.get(digest, "")
    return pseudonyms
