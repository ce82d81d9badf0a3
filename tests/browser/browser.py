"""Walks through the page in a headless Chromium, as a newcomer does: the lesson, a seal checked, a late value corrected, links and nodes
cut off; then from another machine, and by keyboard.

usage: browser.py URL GENESIS [FOLDER]
With a folder, each view is also saved as a picture: at the width of a desk and of a phone, light and dark.
"""

import json
import re
import shutil
import sys
import tempfile
import urllib.request
from pathlib import Path

from playwright.sync_api import Page, expect, sync_playwright

EVIL = "<img src=x onerror=alert(1)>"
LESSON = 1337


def post(url: str, action: str, body: dict[str, object]) -> None:
    """Does something that the page doesn't do."""
    request = urllib.request.Request(f"{url}/api/{action}", json.dumps(body).encode(), {"content-type": "application/json"})
    urllib.request.urlopen(request).close()


def settle(url: str, meter: str, epoch: int, consumption: int) -> None:
    post(url, "balancing/addSettlement", {"meterId": meter, "epoch": epoch, "consumption": consumption, "label": "virtual_1"})


def lesson(page: Page, genesis: str) -> None:
    """From the overview to a seal that holds."""
    expect(page.locator("#health")).to_contain_text("Healthy")
    page.get_by_role("searchbox").fill("seller1")
    page.keyboard.press("Enter")
    page.get_by_role("link", name="seller1", exact=True).first.click()
    journal = page.get_by_role("region", name="Journal")
    expect(journal.locator("tbody tr")).to_have_count(4)
    expect(journal).to_contain_text("buyer1")
    expect(page.get_by_role("region", name="Sales, in merit order")).to_contain_text("0.2 kWh")

    check = page.get_by_role("button", name="Check this seal")
    verdict = page.locator("#verdict")
    check.click()
    expect(verdict).to_contain_text("Verified against the keys supplied by this node")
    page.locator("#keys").set_input_files(genesis)
    expect(verdict).to_contain_text("checked against the keys in genesis.json")
    check.click()
    expect(verdict).to_contain_text("Verified against the keys in genesis.json")
    others = json.loads(Path(genesis).read_text())
    others["nodes"][0]["x"] = others["nodes"][1]["x"]
    page.locator("#keys").set_input_files({"name": "others.json", "mimeType": "application/json", "buffer": json.dumps(others).encode()})
    expect(verdict).to_contain_text("others.json")
    check.click()
    expect(verdict).to_contain_text("Not verified")

    page.get_by_role("link", name="All deliveries in this epoch").click()
    expect(page.get_by_role("region", name="Delivered by contract")).to_contain_text("0.2 kWh")
    expect(page.locator(".chart svg").first).to_be_visible()


def late(page: Page, url: str) -> None:
    """A value that comes late shows by itself, and a click corrects the seal."""
    page.goto(f"{url}/#/asset/production1/{LESSON}")
    seal = page.get_by_role("region", name="The seal")
    expect(seal).to_contain_text("first 1 statement")
    settle(url, "production1", LESSON, 40)
    expect(page.get_by_role("region", name="Late values")).to_contain_text("0.04 kWh")
    page.get_by_role("button", name="Correct the seal").click()
    expect(seal).to_contain_text("Versions: 0 1")
    page.reload()
    page.get_by_role("button", name="Check this seal").click()
    expect(page.locator("#verdict")).to_contain_text("Verified against")


def cut(page: Page, url: str) -> None:
    """Whoever is cut off is named, the others go on, and all agree in the end."""
    page.goto(f"{url}/#/")
    health = page.locator("#health")
    expect(health).to_contain_text("leads")
    leader = int(health.inner_text().rsplit("node ", 1)[1].split()[0])
    cut_off = next(node for node in (3, 2) if node != leader)
    node = page.locator(f"[data-node='{cut_off}']")
    node.get_by_text("Inject a fault").click()
    for epoch, (other, said) in enumerate([(f"node {leader}", f"cut off from node {leader}"), ("all others", "cut off from all others")], LESSON + 1):
        node.get_by_label("Network to").select_option(other)
        node.get_by_role("button", name="Cut", exact=True).click()
        expect(node).to_contain_text(said)
        expect(health).to_contain_text(f"Node {cut_off} is cut off from the leader")
        settle(url, "roof", epoch, 500)
        post(url, "balancing/sealEpoch", {"epoch": epoch})
        node.get_by_role("button", name="Repair").click()
        expect(health).to_contain_text("Healthy")
    count = page.locator("[data-node]").count()
    expect(page.locator("#agreement")).to_contain_text(f"are the same on nodes {', '.join(map(str, range(1, count)))} and {count}")


def without_cryptography(page: Page, url: str) -> None:
    """Browsers have none on another machine's plain HTTP page, which then says what to do instead."""
    page.add_init_script("delete Crypto.prototype.subtle")
    page.goto(f"{url}/#/asset/seller1/{LESSON}")
    page.reload()
    page.get_by_role("button", name="Check this seal").click()
    expect(page.locator("#verdict")).to_contain_text("can’t check signatures")
    expect(page.get_by_role("link", name="Download proof.json")).to_be_visible()
    expect(page.get_by_text("gridseal verify proof.json")).to_be_visible()


def elsewhere(page: Page, url: str) -> None:
    """Under a foreign name, a page can neither read the cluster nor break it."""
    page.goto(f"{url}/#/")
    read = "fetch('/api/asset/get?assetId=seller1').then(answer => answer.json())"
    assert page.evaluate(read)["error"]["code"] == "not_owner"
    expect(page.get_by_text("Inject a fault")).to_have_count(0)
    order = "fetch('/api/break', {method: 'POST', headers: {'content-type': 'application/json'}, body: '{\"node\": 3, \"harm\": \"cut\"}'})"
    assert page.evaluate(f"{order}.then(answer => answer.status)") == 403


def keyboard(page: Page, url: str) -> None:
    """Every control can be reached with the tabulator, and says what it is."""
    for view in ("", f"epoch/{LESSON}", f"asset/production1/{LESSON}", "find/1"):
        page.goto(f"{url}/#/{view}")
        page.reload()
        page.locator("main h1").wait_for()
        controls = page.locator("a[href], button, input, select, summary").locator("visible=true").and_(page.locator(":not([tabindex='-1'])"))
        name = "element => element.id || element.href || element.textContent"
        wanted = set(controls.evaluate_all(f"list => list.map({name})"))
        reached = set()
        # The focus begins in the middle, and leaves the page once.
        for _ in range(controls.count() + 2):
            page.keyboard.press("Tab")
            reached.add(page.evaluate(f"({name})(document.activeElement)"))
        assert wanted <= reached, (view, wanted - reached)
        nameless = re.findall(r"^ *- (?:link|button|textbox|searchbox|combobox)(?: \[.*\])?:?$", page.locator("body").aria_snapshot(), re.MULTILINE)
        assert not nameless, (view, nameless)


def phone(page: Page, url: str) -> None:
    """Nothing is wider than a phone, not even what an alarm says."""
    page.goto(f"{url}/#/")
    # What was opened before is closed then.
    page.reload()
    node = page.locator("[data-node='3']")
    node.get_by_text("Inject a fault").click()
    node.get_by_role("button", name="Miscalculate").click()
    expect(node).to_contain_text("miscalculates")
    health = page.locator("#health")
    settle(url, "roof", LESSON + 4, 500)
    post(url, "balancing/sealEpoch", {"epoch": LESSON + 4})
    expect(health).to_contain_text("Node 3 raised an alarm")
    expect(health).to_contain_text("as recomputed, and")
    before = page.viewport_size
    page.set_viewport_size({"width": 360, "height": 700})
    for view in ("", f"epoch/{LESSON}", f"asset/seller1/{LESSON}", "find/1"):
        page.goto(f"{url}/#/{view}")
        page.reload()
        page.locator("main h1").wait_for()
        wide = page.evaluate("document.documentElement.scrollWidth - document.documentElement.clientWidth")
        assert wide <= 0, (view, wide)
    page.set_viewport_size(before)
    page.goto(f"{url}/#/")
    node.get_by_role("button", name="Repair").click()
    expect(health).to_contain_text("Healthy")


def text_stays_text(page: Page, url: str) -> None:
    """Names are shown as they are."""
    settle(url, EVIL, LESSON + 3, 5)
    page.goto(f"{url}/#/epoch/{LESSON + 3}")
    # The overview has such a table too, and stays until the epoch has loaded.
    expect(page.locator("#trade")).to_have_count(0)
    page.get_by_text("As a table").click()
    page.get_by_role("link", name=EVIL).first.click()
    expect(page.get_by_role("heading", level=1)).to_have_text(EVIL)
    expect(page.locator(".chart svg").first).to_be_visible()
    assert page.locator("img[src=x]").count() == 0


def refresh_during_navigation(page: Page, url: str) -> None:
    """The error of a new address replaces the old view, even if a refresh starts while it loads."""
    page.evaluate("addEventListener('hashchange', () => dispatchEvent(new Event('acted')), {once: true})")
    page.goto(f"{url}/#/market/none")
    expect(page.get_by_role("heading", level=1)).to_have_text("Nothing to show")


def pictures(page: Page, url: str, folder: Path) -> None:
    """Saves every view."""
    views = {"overview": "", "epoch": f"epoch/{LESSON}", "asset": f"asset/seller1/{LESSON}", "find": "find/1"}
    for width in (1280, 390):
        for scheme in ("light", "dark"):
            page.set_viewport_size({"width": width, "height": 900})
            page.emulate_media(color_scheme=scheme)
            for name, view in views.items():
                page.goto(f"{url}/#/{view}")
                page.reload()
                page.locator("main h1").wait_for()
                if name != "find":
                    page.locator(".chart svg").first.wait_for()
                page.screenshot(path=folder / f"{name}-{width}-{scheme}.png", full_page=True)


def main(url: str, genesis: str, folder: str | None = None) -> None:
    troubles: list[str] = []
    flags = ["--disable-gpu", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync"]
    # A foreign page can point its own name at this machine.
    other = url.replace("127.0.0.1", "gridseal.test")
    flags.append("--host-resolver-rules=MAP gridseal.test 127.0.0.1")
    with sync_playwright() as playwright, tempfile.TemporaryDirectory() as profile:
        browser = playwright.chromium.launch_persistent_context(
            profile, executable_path=shutil.which("chromium"), headless=True, args=flags, locale="en-GB"
        )
        page = browser.new_page()
        page.set_default_timeout(30_000)
        expect.set_options(timeout=30_000)
        page.on("pageerror", lambda error: troubles.append(str(error)))
        page.on("dialog", lambda dialog: (troubles.append(dialog.message), dialog.dismiss()))
        page.on("request", lambda request: request.url.startswith((url, other, "data:", "blob:")) or troubles.append(request.url))
        page.on("console", lambda said: said.type == "error" and "Content Security" in said.text and troubles.append(said.text))
        page.goto(url)
        if folder:
            pictures(page, url, Path(folder))
        else:
            lesson(page, genesis)
            late(page, url)
            cut(page, url)
            phone(page, url)
            text_stays_text(page, url)
            refresh_during_navigation(page, url)
            keyboard(page, url)
            without_cryptography(page, url)
            elsewhere(page, other)
        browser.close()
    assert not troubles, troubles


if __name__ == "__main__":
    main(*sys.argv[1:])
