"""A Go template gives what it gives in Argo CD. The results are those of Go 1.26 and Sprig 3.3."""

import pytest

from kschedx.input.repository.go_rewriting import MissingKey
from kschedx.input.repository.go_templates import evaluate
from kschedx.input.repository.problems import OutOfReachError, RenderError
from tests.input.repository.trees import needs_programs

pytestmark = needs_programs
PARAMETERS = {
    "name": "My_App",
    "off": False,
    "null": None,
    "big": 12345678,
    "m": {"a": "x", "b": {"c": "y"}},
    "maps": [{"k": "1"}, {"j": "2"}],
}
RESULTS = {
    "{{`{{ .app.metadata.name }}`}}": "{{ .app.metadata.name }}",
    '{{ "{{ .a }} {{ .b }}" }}': "{{ .a }} {{ .b }}",
    "a {{/* .owner }} */}} b": "a  b",
    "a {{- /* x */ -}} b": "ab",
    "{ {{- .name | lower -}} }": "{my_app}",
    "{{-3}} {{- 3}} {{3 -}} x": "-33 3x",
    "{{ '}' }}": "125",
    "{{ .big }}": "1.2345678e+07",
    "<no value>{{ lower .name }}": "<no value>my_app",
    "{{ if false }}{{ .absent }}{{ end }}{{ and .off .absent }}": "false",
    '{{ range .maps }}{{ if hasKey . "k" }}{{ .k }}{{ $.m.a }}{{ end }}{{ end }}': "1x",
    "{{ with $b := .m.b }}{{ $b.c }}{{ .c }}{{ end }}": "yy",
    '{{ (split "_" .name)._1 }}': "App",
    '{{ $v := semver "1.2.3" }}{{ $v.Major }}{{ $v.Compare (semver "2.0.0") }}': "1-1",
    '{{ (fromYaml "a: b").a }}{{ fromJson "[1,2]" }}': "b[1 2]",
    '{{ define "absent" }}<{{ .a }}>{{ end }}{{ template "absent" .m }}': "<x>",
    '{{ define "absent" }}other{{ end }}{{ template "absent" }}': "other",
}


def result_of(text, missing_key):
    return evaluate([text], [PARAMETERS], missing_key)[0][text]


@pytest.mark.parametrize("missing_key", MissingKey)
def test_templates_give_the_results_of_go(missing_key):
    assert evaluate(list(RESULTS), [PARAMETERS], missing_key) == [RESULTS]


@pytest.mark.parametrize(
    ("text", "field"),
    [
        ('{{ default "d" .absent.deeper }}', ".absent.deeper"),
        ('{{ (split "_" .name)._2 | default "d" }}', "(...)._2"),
        ("{{ range .maps }}{{ end }}{{ if $.absent }}{{ else }}d{{ end }}", "$.absent"),
    ],
)
def test_absent_parameter_fails_only_with_the_option(text, field):
    assert result_of(text, MissingKey.INVALID) == "d"
    with pytest.raises(RenderError) as failure:
        result_of(text, MissingKey.ERROR)
    assert f"reads {field}, which" in str(failure.value)


@pytest.mark.parametrize(
    "text",
    [
        "{{ range .maps }}{{ .k }}{{ end }}",
        "{{ .null }}",
        '{{ hasKey .null "a" }}',
        '{{ default "d" .null.deeper }}',
        '{{ fromYaml "a: [" }}',
        '{{ fromYamlArray "a: b" }}',
        "{{ " + "(" * 2000 + "1" + ")" * 2000 + " }}",
    ],
    ids=lambda text: text[:40],
)
def test_template_without_a_usable_result_is_not_checked(text):
    with pytest.raises(OutOfReachError):
        result_of(text, MissingKey.INVALID)


@pytest.mark.parametrize(
    "text",
    [
        '{{ if false }}{{ tpl "x" . }}{{ end }}',
        "{{ toYamlPretty .m }}",
        '{{ env "HOME" }}',
        '{{ getHostByName "a" }}',
        "{{ /* x */ }}",
        "{{/* x }}",
        "{{ (.name }}",
        "{{ .name) }}",
        "{{ .my-key }}",
        "{{ }}",
        "{{ $undeclared }}",
        '{{ "a }}',
    ],
)
def test_template_that_go_cannot_parse_is_an_error(text):
    with pytest.raises(RenderError, match="its template is not valid"):
        result_of(text, MissingKey.INVALID)
