"""What installs cserf without this tree: one file for kubectl, the packed charts, and the archive for kustomize."""

import shutil
import subprocess

import pytest

from agents import REPOSITORY
from chart import CHOICE, TEMPLATE
from containers import version
from kube_objects import agent_of
from manifest_rules import check_spread
from manifests import DIRECTORY, containers_of, must, parse, problems, require_tools, tool
from sidecar import LIBRARY_CHOICE, SIDECAR_COMPONENT, application_chart, user_workload, write_application
from sidecar_routes import ROTATION_COMPONENT

IMAGE = "registry.example:5000/team/cserf:9.1"
DIGEST = f"sha256:{'0123456789abcdef' * 4}"
BY_DIGEST = f"registry.example/cserf@{DIGEST}"


@pytest.fixture
def tree(tmp_path):
    """A copy of what the tool reads, so that dist/ stays as it is."""
    require_tools()
    for part in ("kubernetes", "tools"):
        shutil.copytree(REPOSITORY / part, tmp_path / part)
    shutil.copy(REPOSITORY / "meson.build", tmp_path)
    (tmp_path / "build").mkdir()
    (tmp_path / "build/kubernetes-tools").symlink_to(REPOSITORY / "build/kubernetes-tools")
    return tmp_path


def build(tree, *words):
    return subprocess.run([tree / "tools/build-manifests", *words], capture_output=True, text=True,
                          timeout=150, check=False)


def images(objects):
    return {container["image"] for _, container in containers_of(objects)}


def test_one_file_has_all_objects_of_the_base(tree):
    assert build(tree, "manifests").returncode == 0
    objects = parse((tree / "dist/serf.yaml").read_text("utf-8"))
    assert objects == parse(must("kubectl", "kustomize", DIRECTORY / "base"))
    assert images(objects) == {f"cserf:{version()}"}


@pytest.mark.parametrize("image, overlay", [(IMAGE, ""), (BY_DIGEST, "statefulset")])
def test_the_file_carries_the_image_s_name(tree, image, overlay):
    assert build(tree, "manifests", image, overlay).returncode == 0
    objects = parse((tree / "dist/serf.yaml").read_text("utf-8"))
    assert problems(objects) == [] and images(objects) == {image}
    check_spread(objects)


def test_the_packed_chart_is_the_chart_and_carries_the_image_s_name(tree):
    archive = tree / f"dist/serf-{version()}.tgz"
    assert build(tree, "chart").returncode == 0
    assert must("helm", "template", "my", archive, CHOICE) == must("helm", *TEMPLATE)
    for given, image in ((IMAGE, IMAGE), (BY_DIGEST, BY_DIGEST), (f"cserf:2@{DIGEST}", f"cserf@{DIGEST}")):
        assert build(tree, "chart", given).returncode == 0
        for words in ([], ["--set=image=null"]):
            assert images(parse(must("helm", "template", "my", archive, CHOICE, *words))) == {image}


@pytest.mark.parametrize("given, tag", [(BY_DIGEST, version()), (f"registry.example/cserf:2@{DIGEST}", "2")])
def test_a_packaged_digest_never_silently_overrides_a_tag(tree, given, tag):
    assert build(tree, "chart", given).returncode == 0
    words = ["template", "my", tree / f"dist/serf-{version()}.tgz", CHOICE]
    refused = tool("helm", *words, "--set=image.tag=9.9")
    assert refused.returncode != 0 and "--set image.digest=" in refused.stderr, refused.stderr
    assert images(parse(must("helm", *words, "--set=image.tag=9.9,image.digest="))) == {"registry.example/cserf:9.9"}
    assert images(parse(must("helm", *words, f"--set-string=image.tag={tag}"))) == {BY_DIGEST}


@pytest.mark.parametrize("image", [IMAGE, BY_DIGEST])
def test_the_packaged_library_chart_carries_the_image_s_name(tree, image):
    assert build(tree, "chart", image).returncode == 0
    chart = application_chart(tree, library=tree / f"dist/cserf-sidecar-{version()}.tgz")
    assert agent_of(parse(must("helm", "template", "my", chart, LIBRARY_CHOICE)))["image"] == image
    done = tool("helm", "template", "my", chart, LIBRARY_CHOICE, "--set=cserf-sidecar.image.tag=9.9")
    assert ("would be ignored" in done.stderr) == (image == BY_DIGEST)


@pytest.mark.parametrize("image", [IMAGE, BY_DIGEST])
def test_the_archive_for_kustomize_names_the_image_in_every_pod(tree, image):
    assert build(tree, "kustomize", image).returncode == 0
    shop = write_application(tree / "shop", "shop", [user_workload("Deployment")],
                             components=[SIDECAR_COMPONENT, ROTATION_COMPONENT])
    (shop / "cserf").unlink()
    subprocess.run(["tar", "-xzf", tree / f"dist/cserf-kustomize-{version()}.tar.gz", "-C", shop], check=True)
    assert images(parse(must("kubectl", "kustomize", shop))) == {"shop", image}
    assert images(parse(must("kubectl", "kustomize", shop / "cserf/kubernetes/overlays/encrypted"))) == {image}
    assert "PodMonitor" in must("kubectl", "kustomize", shop / "cserf/kubernetes/sidecar-monitoring")


def test_what_can_t_be_built_is_named(tree):
    for words, reason in ((["manifests", "a b"], "'a b'"), (["manifests", "cserf", "nowhere"], "nowhere"),
                          (["charts"], "charts"), (["chart", "cserf:"], "'cserf:'"),
                          (["chart", "cserf@sha256:12"], "'cserf@sha256:12'"), (["chart", "cserf:1\n"], "is no image")):
        done = build(tree, *words)
        assert done.returncode != 0 and reason in done.stderr, done.stderr
        assert not list((tree / "dist").glob("*")) if (tree / "dist").exists() else True
