"""Makes pools, corrections and faults in a headless Chromium, and checks that the page says what the ledger and the command say.

usage: browser_changes.py GRIDSEAL DIRECTORY URL [FOLDER]
The directory has the cluster file of three nodes, and the first has this URL. With a folder, pictures of the views are saved there.
"""

import re
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

from browser_live import FLAGS, NOON, call
from browser_merit import seal, shows
from browser_trade import NODES, USED, all_agree, fits, submit
from playwright.sync_api import expect, sync_playwright

FED_IN = "Seller’s meter"
QUARTER_S = 900


class Cluster:
    def __init__(self, program, directory, url, pictures):
        self.program, self.directory, self.url, self.pictures = program, directory, url, pictures

    def start(self):
        self.process = subprocess.Popen([self.program, "up", "--no-demo", "--quiet"], cwd=self.directory, stdout=subprocess.PIPE, text=True)
        assert any("Ctrl-C stops the nodes" in line for line in self.process.stdout)

    def stop(self):
        self.process.send_signal(signal.SIGINT)
        self.process.communicate()

    def run(self, line):
        done = subprocess.run([self.program, *line.split()], cwd=self.directory, capture_output=True, text=True, check=False)
        assert done.returncode == 0, (line, done.stdout, done.stderr)
        return done.stdout

    def look(self, page, name):
        """No view shows the markup of the nodes' messages."""
        text = page.locator("body").inner_text()
        assert "`" not in text and "(s)" not in text, text
        if self.pictures:
            page.screenshot(path=Path(self.pictures) / f"{name}.png", full_page=True)


def pools(page, cluster):
    """A pool has one place, and each PPA is described as `ppa list` describes it. Carl's meter value is missing."""
    for name, options in [
        ("a", "--seller roof --buyer ann --delivery shared --share 20%"),
        ("b", "--seller roof --buyer ben --delivery shared --share 30%"),
        ("shop", "--seller roof --buyer shop"),
        ("c", "--seller roof --buyer carl --delivery shared --share 50%"),
        ("d", "--seller barn --buyer dora --delivery shared"),
        ("e", "--seller barn --buyer emil --delivery shared"),
        ("f", "--seller barn --buyer finn --delivery as_available"),
    ]:
        cluster.run(f"ppa add {name} {options} --energy 10kWh --price 20ct --from 2016-06-01")
    seal(cluster.url, NOON, roof=-10_000, ann=5000, ben=5000, shop=0, barn=-3000, dora=2000, emil=4000, finn=0)

    page.goto(f"{cluster.url}/#/asset/roof/{NOON}")
    shows(
        page, ("1a", "shared 20 %", "ann2 kWh"), ("1b", "shared 30 %", "ben3 kWh"), ("1c", "shared 50 %", "carl0 kWha meter value is missing"),
        ("2shop", "matched", "0 kWhnone was left, or none was needed"), ("the grid5 kWh",),
    )
    listed = " ".join(cluster.run("ppa list").replace("`", "").replace("'", "’").split())
    sentence = "roof has a pool, which divides its surplus by fixed shares: a, b, c."
    assert sentence in listed, listed
    expect(page.get_by_text(sentence)).to_be_visible()
    expect(page.get_by_text('values of "carl" are missing in 1 metering interval')).to_be_visible()
    page.get_by_role("button", name="Table (CSV)").click()
    expect(page.locator("#bill-diagnosis")).to_contain_text('missing-values: values of "carl" are missing')
    cluster.look(page, "pool")

    page.goto(f"{cluster.url}/#/asset/barn/{NOON}")
    shows(page, ("1d", "shared by need", "dora1 kWh"), ("1e", "shared by need", "emil2 kWh"), ("2f", "as_available"), ("the rest",))
    sentence = "barn has a pool, which divides its surplus in proportion to the buyers’ needs: d, e."
    assert sentence in listed, listed
    expect(page.get_by_text(sentence)).to_be_visible()
    page.goto(f"{cluster.url}/#/asset/ann/{NOON}")
    shows(page, ("1a", "shared 20 %", "roof2 kWh"), ("the grid3 kWh",), side="Purchases")

    page.goto(f"{cluster.url}/#/contracts")
    expect(page.locator(".terms")).to_have_count(7)
    for name, terms in zip(["a", "b", "shop", "c", "d", "e", "f"], page.locator(".terms").all_inner_texts(), strict=True):
        assert re.search(rf" {name} \w+ {terms} 10 kWh ", listed), (name, terms, listed)
    cluster.look(page, "contracts")


def trade(page, buyer, kwh, price, *shown):
    submit(page, {"Seller": "mill", FED_IN: "3", "Buyer": buyer, USED: kwh, "Price": price})
    expect(page.locator("#trade-status")).to_have_text("Sealed.")
    expect(page.locator(".outcome h2")).to_contain_text(f"sold to {buyer}")
    all_agree(page, *shown)


def corrections(page, cluster):
    """A corrected PPA keeps its place and its epoch, also after the quarter-hour has turned, and a new one comes last."""
    now = time.time() // QUARTER_S * QUARTER_S
    epoch = int(now // QUARTER_S) - 2
    page.clock.set_system_time(now - 60)
    page.goto(f"{cluster.url}/#/")
    period, button = page.get_by_label("Delivered in the epoch"), page.locator("#trade-seal")
    expect(period).to_have_value(str(epoch))
    trade(page, "inn", "2.5", "20", "2.5 kWh for 50 ct")
    trade(page, "forge", "2", "20", "0.5 kWh for 10 ct")

    page.clock.set_system_time(now + 1)
    page.reload()
    expect(period.get_by_role("option").first).to_have_attribute("value", str(epoch + 1))
    expect(period).to_have_value(str(epoch))
    page.get_by_label("Buyer", exact=True).fill("inn")
    expect(button).to_have_text("Correct and seal again")
    trade(page, "inn", "2.5", "30", "2.5 kWh for 75 ct", "0.5 kWh to forge in another trade")
    cluster.look(page, "correction")
    inn, _forge = call(cluster.url, "contract/history", assetId="mill")
    assert [version["price"] for version in inn["versions"]] == [200_000, 300_000], inn

    # The command's change shows once it is sealed, and the form can follow it with another.
    cluster.run(f"ppa change {inn['contractId']} --price 10ct --from start")
    call(cluster.url, "balancing/sealEpoch", epoch=epoch, brief=True)
    all_agree(page, "2.5 kWh for 25 ct")
    trade(page, "inn", "2.5", "40", "2.5 kWh for 100 ct")

    page.locator(".outcome").get_by_role("link", name="mill").click()
    page.get_by_role("button", name=re.compile("Move .* up")).last.click()
    expect(page.get_by_text("Seal to see the effect")).to_be_visible()
    page.get_by_role("button", name="Seal again").click()
    shows(page, ("forge2 kWh",), ("inn1 kWh",), ("the grid0 kWh",))
    page.goto(f"{cluster.url}/#/")
    trade(page, "school", "1", "20", "0 kWh for 0 ct")
    page.locator(".outcome").get_by_role("link", name="mill").click()
    shows(page, ("forge2 kWh",), ("inn1 kWh",), ("school0 kWh",), ("the grid0 kWh",))

    # Another epoch is another trade.
    page.goto(f"{cluster.url}/#/")
    period.select_option(str(epoch + 1))
    expect(button).to_have_text("Trade and seal")
    trade(page, "school", "1", "20", "1 kWh for 20 ct")
    page.set_viewport_size({"width": 360, "height": 740})
    page.reload()
    all_agree(page, "1 kWh for 20 ct")
    fits(page)
    cluster.look(page, "phone")
    page.set_viewport_size({"width": 1100, "height": 800})


def own_node_cut_off(page, cluster):
    """Views, buttons and downloads use a node with a majority. Without one, the page says at once that its data may be old."""
    notice = page.locator("#source")
    page.get_by_title("Cut node 1 off").click()
    expect(notice).to_contain_text(re.compile("the page asks node [23]"))
    submit(page, {"Seller": "weir", "Buyer": "dairy", USED: "2"})
    expect(page.locator("#result-2")).to_contain_text("2 kWh for 40 ct")
    submit(page, {"Buyer": "pub"})
    expect(page.locator("#result-2")).to_contain_text("1 kWh for 20 ct")
    cluster.look(page, "cut-off")

    page.locator(".outcome").get_by_role("link", name="weir").click()
    shows(page, ("dairy2 kWh",), ("pub1 kWh",), ("the grid0 kWh",))
    page.get_by_role("button", name=re.compile("Move .* up")).last.click()
    expect(page.get_by_text("Seal to see the effect")).to_be_visible()
    page.get_by_role("button", name="Seal again").click()
    shows(page, ("pub2 kWh",), ("dairy1 kWh",), ("the grid0 kWh",))
    # The month has values in one epoch only.
    for name, way, text in [("Table (CSV)", "Download a draft", "dairy"), ("Invoice (HTML)", "Accept these causes", "<html")]:
        page.get_by_role("button", name=name).click()
        with page.expect_download() as download:
            page.get_by_role("button", name=way).click()
        assert text in download.value.path().read_text()
    page.get_by_role("button", name="Check this seal").click()
    expect(page.locator("#verdict")).to_contain_text("Verified against")
    page.get_by_text("Check it without this page").click()
    with page.expect_download() as download:
        page.get_by_role("link", name="Download proof.json").click()
    assert '"weir"' in download.value.path().read_text()

    # The page's node gets no event of this change.
    other = "http://" + call(cluster.url, "cluster/nodes")["nodes"][1]["api"]
    [epoch] = {ppa["valid_from"] for ppa in call(other, "contract/history", assetId="weir")}
    seal(other, epoch, weir=-5000)
    shows(page, ("pub2 kWh",), ("dairy2 kWh",), ("the grid1 kWh",))

    cluster.run("break partition 2")
    page.goto(f"{cluster.url}/#/asset/roof/{NOON}")
    expect(notice).to_have_text("Node 1 reaches no majority, so the data below may be old.")
    # The previous view has the same button, and stays until this one is drawn.
    expect(page.locator("#bill-status[data-bill*=roof]")).to_be_attached()
    asked = []
    page.on("request", lambda request: asked.append(request.url))
    page.get_by_role("button", name="Table (CSV)").click()
    expect(page.locator("#bill-status")).to_contain_text("needs a majority")
    assert not [url for url in asked if "balancing/bill" in url or "relay" in url], asked
    cluster.look(page, "no-majority")

    cluster.run("break heal")
    expect(notice).to_be_empty()


def addresses(page, cluster):
    """The first link moves the focus, and any address gives a view."""
    page.goto(f"{cluster.url}/#/contracts")
    page.get_by_role("link", name="Skip to the content").press("Enter")
    expect(page.get_by_role("main")).to_be_focused()
    expect(page.get_by_role("heading", level=1)).to_have_text("Contracts")
    assert page.url.endswith("#/contracts")

    def open_view(address):
        page.locator("main").evaluate("main => main.replaceChildren()")
        page.goto(f"{cluster.url}/#/{address}")
        page.locator("main h1").wait_for()

    for address in ["nothing", "constructor", "__proto__", "toString", "%", "asset/%E0", "asset", "asset//1", "find", "member/a", "clearing/a"]:
        open_view(address)
        expect(page.get_by_role("main")).to_contain_text("Page not found.")
    for view in ["before", "epoch", "asset", "asset/roof", f"asset/roof/{NOON}", "assets", "contracts", "community", "member/a", "market", "clearing/a"]:
        for part in ["x", "-1", "9" * 30]:
            open_view(f"{view}/{part}")
            assert not re.search("undefined|NaN|Invalid Date", page.locator("main").inner_text()), page.url


def restart(page, cluster):
    """The drawing and the form's message follow the cluster as it stops and returns."""
    page.goto(f"{cluster.url}/#/")
    leader, said = page.locator(".disc").filter(has_text="leader"), page.locator("#trade-status")
    expect(leader).to_have_count(1)
    cluster.stop()
    expect(page.locator(".disc").filter(has_text="unreachable")).to_have_count(3)
    submit(page, {USED: "0.5"})
    expect(said).to_contain_text("not responding")
    expect(page.get_by_role("main")).not_to_contain_text(re.compile("Node . (leader|follower)|same result"))
    cluster.look(page, "stopped")

    cluster.start()
    expect(leader).to_have_count(1)
    expect(page.locator("body")).not_to_contain_text("not responding")
    submit(page, {})
    all_agree(page, "0.5 kWh for 10 ct")


def main(program, directory, url, pictures=None):
    NODES.extend([1, 2, 3])
    cluster = Cluster(program, directory, url, pictures)
    troubles = []
    cluster.start()
    try:
        with sync_playwright() as playwright:
            browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=FLAGS)
            page = browser.new_page(locale="en-GB", viewport={"width": 1100, "height": 800})
            page.set_default_timeout(60_000)
            expect.set_options(timeout=60_000)
            page.on("pageerror", lambda error: troubles.append(f"{page.url}: {error}"))
            for step in (pools, corrections, own_node_cut_off, addresses, restart):
                step(page, cluster)
            browser.close()
    finally:
        cluster.stop()
    assert not troubles, troubles


if __name__ == "__main__":
    main(*sys.argv[1:])
