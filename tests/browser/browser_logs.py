"""Steps through the nodes' logs on the simulator's page, in a headless Chromium.

usage: browser_logs.py SIMULATOR FOLDER [PICTURE]
The runs' files are written to the folder. With a picture's path, it only saves the manual's picture there.
"""

import re
import shutil
import subprocess
import sys
from pathlib import Path

from browser_live import FLAGS
from playwright.sync_api import expect, sync_playwright

EVIL = "<img src=x onerror=alert(1)>"
VALUE = "Book 700 Wh of laundry in epoch 4"


def replay(simulator, folder, scenario):
    """Returns the page's address, and the timeline's texts by their moments."""
    command = [simulator, "replay", scenario, "--html", f"{scenario}.html"]
    text = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False).stdout
    moments = {}
    for line in text.split("\nTimeline\n")[1].split("\n\n")[0].splitlines():
        if not line.startswith(" " * 12):
            moment, line = re.fullmatch(r" *((?:\d\d:\d\d [-+] )?[\d.]+ s|[\d:]+) (.*)", line).groups()
        moments.setdefault(moment, []).append(" ".join(line.split()))
    return (folder / f"{scenario}.html").as_uri(), moments


def row(page, index):
    """The boxes at an index, each with its state, the number of nodes that it spans, and its text."""
    return page.evaluate(
        """index => [...document.querySelectorAll("#logs-table tr")].filter(line => line.cells[0].textContent === index)
            .flatMap(line => [...line.querySelectorAll(".box")]).map(box => [box.classList[1], box.parentElement.colSpan, box.textContent])""",
        str(index),
    )


def step_through(page, moments):
    """Every moment of `replay` is an event on the page, with the same time and the same words."""
    page.locator("#logs-time").fill("0")
    for moment, texts in moments.items():
        page.get_by_role("button", name="Next event").click()
        expect(page.locator("#logs-now")).to_have_text(moment)
        for text in texts:
            expect(page.locator("#logs-event")).to_contain_text(text.removesuffix("…"))
        yield " ".join(texts)
    expect(page.get_by_role("button", name="Next event")).to_be_disabled()


def partition(page, simulator, folder):
    address, moments = replay(simulator, folder, "ppa-partition")
    page.goto(address)
    expect(page.locator("#logs-event")).to_contain_text("n1 discards entries")
    index, retry = re.search(rf'entry (\d+) was "{VALUE}"; the same request is committed as entry (\d+)', str(moments)).groups()
    headings = page.locator("#logs-table th")
    diagram = page.locator("#logs-diagram")

    seen = []
    for event in step_through(page, moments):
        if "won't get it committed" in event:
            assert row(page, index) == [["stored", 1, f"term 2{VALUE}"]]
            expect(headings.nth(1)).to_contain_text(re.compile(r"n1 leads in term\s2 cut off.*newest block: \d+"))
            expect(diagram).to_contain_text("stuck until")
            seen.append("stored")
        elif "is no longer cut off" in event:
            assert [box[:2] for box in row(page, index)] == [["stored", 1], ["committed", 2]]
            expect(headings.nth(1)).not_to_have_class("leader")
            seen.append("split")
        elif "discards" in event:
            discarded, kept = row(page, index)
            assert discarded == ["discarded", 1, f"term 2{VALUE}↻ sent again, and committed as entry {retry}"]
            assert kept[:2] == ["committed", 3]
            assert VALUE in row(page, retry)[0][2]
            seen.append("discarded")
    assert seen == ["stored", "split", "discarded"]

    # The discarded entries have faded, and the logs agree again, so no row is split.
    page.locator("#logs-time").fill("12500")
    assert set(page.locator("#logs-table td + td").evaluate_all("cells => cells.map(cell => cell.colSpan)")) == {3}
    expect(diagram).not_to_contain_text("heartbeat")
    page.get_by_label("heartbeats and probes").check()
    expect(diagram).to_contain_text("heartbeat")

    lines = page.locator("#logs-table tr").count()
    page.locator("#logs-table .foldable").first.click()
    assert page.locator("#logs-table tr").count() > lines

    page.keyboard.press("ArrowLeft")
    page.keyboard.press("ArrowLeft")
    expect(page.locator("#logs-now")).to_have_text(list(moments)[-2])
    page.keyboard.press("ArrowRight")
    expect(page.locator("#logs-now")).to_have_text(list(moments)[-1])


def seven_nodes_and_a_hostile_name(page, simulator, folder):
    (folder / "seven.toml").write_text(f"""
        nodes = 7
        duration = "3s"
        meter = [{{ name = "pv", node = 2, wh = -900 }}, {{ name = "{EVIL}", node = 1, wh = 650 }}]
        ppa = [{{ seller = "pv", buyer = "{EVIL}", energy = "1kWh", price = "13ct" }}]
        fault = [{{ at = "1s", do = "transfer", node = 1 }}, {{ at = "1900ms", do = "partition", nodes = [1, 4], for = "1s" }}]
    """)
    page.goto(replay(simulator, folder, "seven.toml")[0])
    expect(page.locator("#logs-table")).to_contain_text(f"Book 650 Wh of {EVIL}")
    assert page.locator("#logs img").count() == 0
    excess = page.locator("html, #logs, #logs-table").evaluate_all("all => all.map(one => one.scrollWidth - one.clientWidth)")
    assert max(excess) <= 0, excess


def forgery(page, simulator, folder):
    page.goto(replay(simulator, folder, "two-logs-of-three")[0] + "#at=99999")
    expect(page.locator("#logs-table .forged").first).to_contain_text("forged")
    expect(page.locator("#logs-table th").nth(2)).to_contain_text("newest block")
    assert page.locator("#logs-table tr").count() < 40


def day(page, simulator, folder):
    hours = "".join(f"2025-05-06 {hour:02}:00,4\n" for hour in range(24))
    (folder / "weir.csv").write_text("start,production (kWh)\n" + hours)
    (folder / "mill.csv").write_text("start,consumption (kWh)\n" + hours)
    (folder / "day.toml").write_text("""
        nodes = 3
        day = 2025-05-06
        time_zone = "UTC"
        meter = [{ name = "weir", node = 1, wh = "weir.csv" }, { name = "mill", node = 2, wh = "mill.csv" }]
        ppa = [{ seller = "weir", buyer = "mill", energy = "2kWh", price = "10ct" }]
        fault = [{ at = "09:00", do = "transfer", node = 2 }, { at = "11:13", do = "partition", nodes = [2], for = "1h" }]
    """)
    address, moments = replay(simulator, folder, "day.toml")
    page.goto(address)
    assert "11:13" in moments and len(list(step_through(page, moments))) > 8


def failure(page, simulator, folder):
    (folder / "late.toml").write_text("""
        nodes = 3
        duration = "4s"
        meter = [{ name = "pv", node = 1, wh = -900 }, { name = "mill", node = 2, wh = 650 }]
        ppa = [{ seller = "pv", buyer = "mill", energy = "1kWh", price = "13ct" }]
        fault = [{ at = "1600ms", do = "isolate-leader", for = "2s" }]
        expect = ["writes resume within 120ms"]
    """)
    page.goto(replay(simulator, folder, "late.toml")[0])
    link = page.get_by_role("link", name="the limit ran out at 1.720 s")
    event = page.locator("#logs-event")
    expect(link).to_be_in_viewport()
    expect(event).to_contain_text("“writes resume within 120ms” is not met")
    assert "#" not in page.url

    for _ in range(2):
        link.click()
        expect(event).to_be_in_viewport()

    page.get_by_role("button", name="Previous event").click()
    expect(page).to_have_url(re.compile("#at=16\\d\\d$"))
    page.locator("#logs-time").fill("3000")
    page.reload()
    expect(page.locator("#logs-now")).to_have_text("3.000 s")


def assert_labels_are_clear(page):
    """No two texts of the picture overlap, and none touches a node's line."""
    collisions = page.evaluate("""() => {
        const texts = [...document.querySelectorAll(".overview text")].map(text => [text.textContent, text.getBBox()])
        const covers = (box, x, y) => box.x < x && x < box.x + box.width && box.y < y && y < box.y + box.height
        const overlap = (a, b) => a.x < b.x + b.width && b.x < a.x + a.width && a.y < b.y + b.height && b.y < a.y + a.height
        const points = [...document.querySelectorAll(".overview path.node")].flatMap(line =>
            Array.from({ length: line.getTotalLength() / 3 }, (_, step) => line.getPointAtLength(3 * step)))
        return texts.filter(([, box], position) =>
            texts.slice(0, position).some(([, other]) => overlap(box, other)) || points.some(({ x, y }) => covers(box, x, y))
        ).map(([text]) => text)
    }""")
    assert not collisions, (page.url, collisions)


def without_script(browser, folder):
    page = browser.new_context(java_script_enabled=False).new_page()
    page.goto((folder / "ppa-partition.html").as_uri())
    expect(page.locator("#logs-view")).to_be_hidden()
    expect(page.locator(".overview svg")).to_be_visible()
    page.locator("summary", has_text="as text").click()
    expect(page.locator("pre", has_text="discards entries")).to_be_visible()


def main(simulator, folder, picture=None):
    folder = Path(folder).resolve()
    troubles = []
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=FLAGS)
        page = browser.new_page(viewport={"width": 1280, "height": 900})
        expect.set_options(timeout=30_000)
        page.on("pageerror", lambda error: troubles.append(str(error)))
        page.on("dialog", lambda dialog: troubles.append(dialog.message))
        page.on("request", lambda request: request.url.startswith("file:") or troubles.append(request.url))
        if picture:
            page.goto(replay(simulator, folder, "ppa-partition")[0])
            page.locator("#logs-view").screenshot(path=picture)
        else:
            for step in (partition, seven_nodes_and_a_hostile_name, forgery, day, failure):
                step(page, simulator, folder)
                assert_labels_are_clear(page)
            without_script(browser, folder)
        browser.close()
    assert not troubles, troubles


if __name__ == "__main__":
    main(*sys.argv[1:])
