"""Makes a first trade in a headless Chromium, on a desktop and on a phone: cuts a node off, corrects a value, and sees the nodes differ and agree.

usage: browser_trade.py URL [FOLDER]
The cluster has three or five nodes, and has run at least 60 epochs of the demonstration. With a folder, it only saves the manual's pictures there.
"""

import re
import shutil
import sys
from itertools import combinations

from browser_live import FLAGS, MONDAY, ZONE, book_and_seal, call
from playwright.sync_api import Page, expect, sync_playwright

EVIL = "<img src=x onerror=alert(1)>"
# The cluster's nodes, which `main` asks for.
NODES: list[int] = []
USED = "Buyer’s meter"


def submit(page: Page, values: dict[str, str]) -> None:
    for label, value in values.items():
        page.locator("#trade form").get_by_label(label, exact=label in ("Seller", "Buyer")).fill(value)
    page.get_by_role("button", name="and seal").click()


def shows(page: Page, node: int, *texts: str) -> None:
    expect(page.locator(f"#result-{node}")).to_contain_text(re.compile(".*".join(map(re.escape, texts))))


def all_agree(page: Page, *texts: str) -> None:
    for node in NODES:
        shows(page, node, "same result", *texts, "… valid")
    expect(page.locator("#outcome")).to_contain_text(f"All {len(NODES)} nodes computed and signed the same result")


def fits(page: Page) -> None:
    excess = page.locator("html, .wide, .result").evaluate_all("all => all.map(one => one.scrollWidth - one.clientWidth)")
    assert max(excess) <= 0, (page.url, excess)


def differ(page: Page, node: int) -> None:
    """Trades, cuts the node off, and corrects the buyer's value."""
    submit(page, {})
    all_agree(page, "2.5 kWh for 50 ct", "1.5 kWh to the grid")
    page.get_by_title(f"Cut node {node} off").click()
    expect(page.locator("#outcome")).to_contain_text("change a meter value")
    submit(page, {USED: "3.2"})
    for other in set(NODES) - {node}:
        shows(page, other, "same result", "3.2 kWh for 64 ct", "0.8 kWh to the grid")
    shows(page, node, "behind", "2.5 kWh for 50 ct")
    expect(page.locator(f"#node-{node}")).to_contain_text("behind")
    expect(page.locator("#agreement")).to_contain_text(f"haven’t reached node {node}")
    fits(page)


def demonstration(page: Page, url: str) -> None:
    """The page opens on the nodes and on daylight, and its totals are the ledger's."""
    for node in NODES:
        expect(page.locator(f"#node-{node}")).to_be_in_viewport()
    expect(page.get_by_role("heading", name="The day’s peak")).to_contain_text(re.compile(r"6 Jun 2016, (09|1[0-4]):"))
    traded = sum(one["balanced"] for one in call(url, "contract/list") if one["contractId"].startswith("ppa-"))
    street = call(url, "balancing/course", assetId="LV3.101", before=MONDAY + 96, limit=96)
    figures = page.get_by_role("region", name="A day of trading").locator("dd").all_inner_texts()
    for text, wh in [(figures[0], traded), (figures[2], sum(one["got"] for one in street)), (figures[3], sum(one["gave"] for one in street))]:
        assert abs(float(text.removesuffix(" kWh")) * 1000 - wh) < 6, (figures, wh)


def placeholder_prices(page: Page, url: str) -> None:
    """The ledger holds 0 for a generated contract whose price is in a community file. That is no average of 0 ct."""
    def without_prices(route):
        response = route.fetch()
        route.fulfill(response=response, body=re.sub(r'"price":\d+', '"price":0', response.text()))

    average = page.get_by_role("region", name="A day of trading").locator("dd").nth(1)
    page.route(re.compile(r"/balancing/epoch\?"), without_prices)
    page.reload()
    expect(average).to_have_text("–")

    page.unroute_all(behavior="wait")
    page.reload()
    expect(average).to_contain_text("ct/kWh")


def desktop(page: Page, url: str) -> None:
    """The node that is cut off is the leader. Afterwards, the bill has what the page shows."""
    leader = call(url, "cluster/status")["leader"]
    differ(page, leader)
    page.get_by_title(f"Mend node {leader}").click()
    all_agree(page, "3.2 kWh for 64 ct")
    codes = page.locator(".result code").all_inner_texts()
    assert (len(set(codes[::2])), len(set(codes[1::2]))) == (1, len(NODES)), codes

    submit(page, {"Sells up to": "3", "Price": "12.5"})
    all_agree(page, "3 kWh for 37.5 ct", "bakery: 0.2 kWh from the grid")
    epoch = call(url, "contract/list", assetId="solar-farm")[0]["valid_from"]
    bill = call(url, "balancing/bill", assetId="bakery", to=epoch, **{"from": epoch})["bill"]
    assert "'0.375000'" in str(bill), bill
    expect(page.get_by_role("heading", name="The day’s peak")).to_contain_text("2016")


def links(page: Page, _url: str) -> None:
    """Without a majority nothing is booked, and the links within one majority are enough."""
    pairs, within = list(combinations(NODES, 2)), list(combinations(NODES[1 : len(NODES) // 2 + 2], 2))
    for a, b in pairs:
        page.get_by_role("button", name=f"Cut the link between nodes {a} and {b}").click()
    expect(page.locator(".link.broken")).to_have_count(len(pairs))
    submit(page, {USED: "1"})
    expect(page.locator("#trade-status")).to_contain_text("needs a majority")
    for a, b in within:
        page.get_by_role("button", name=f"Mend the link between nodes {a} and {b}").click()
    expect(page.locator(".link.broken")).to_have_count(len(pairs) - len(within))
    submit(page, {})
    shows(page, 2, "same result", "1 kWh for 12.5 ct")
    page.get_by_title("Mend node 1").click()
    for a, b in pairs:
        if a != 1 and (a, b) not in within:
            page.get_by_role("button", name=f"Mend the link between nodes {a} and {b}").click()
    all_agree(page, "1 kWh for 12.5 ct")


def clicking(page: Page, _url: str) -> None:
    """A second click on a node undoes the first, whatever else is cut off, and one link of a cut-off node can be mended."""
    one, two = len(NODES) - 1, 2 * len(NODES) - 3
    for button, broken in [("node-2", one), ("node-3", two), ("node-2", one), ("node-3", 0), ("node-3", one), ("link-1-3", one - 1)]:
        page.locator(f"#{button}").click()
        expect(page.locator(".link.broken")).to_have_count(broken)
    page.locator("[data-node='3']").get_by_role("button", name="Repair").click()
    expect(page.locator("#health")).to_contain_text("Healthy")


def reloading(page: Page, _url: str) -> None:
    """The trade and the form's values outlast a reload."""
    page.reload()
    all_agree(page, "1 kWh for 12.5 ct")
    expect(page.get_by_label("Price")).to_have_value("12.5")
    expect(page.locator("#trade-seal")).to_have_text("Correct and seal again")


def two_cut_off(page: Page, url: str) -> None:
    """Three of five nodes seal a correction, which lacks its fourth signature. Only the other two are behind."""
    if len(NODES) != 5:
        return
    for node in (4, 5):
        page.get_by_title(f"Cut node {node} off").click()
        expect(page.get_by_title(f"Mend node {node}")).to_be_visible()
    submit(page, {USED: "1.6"})
    missing = "it has 3 of 4 signatures, and those of nodes 4 and 5 are missing"
    for place in ("#outcome", "#health", "#agreement"):
        expect(page.locator(place)).to_contain_text(missing)
    for node in NODES:
        block = re.compile("behind: it lacks block" if node > 3 else "3 of 4 signatures.*no node is ahead")
        expect(page.locator(f"[data-node='{node}'] .block")).to_contain_text(block)

    page.locator(".outcome").get_by_role("link", name="bakery").click()
    page.get_by_role("button", name="Check this seal").click()
    expect(page.locator("#verdict")).to_contain_text(missing)
    page.get_by_role("link", name="All deliveries in this epoch").click()
    expect(page.get_by_text("too few nodes have signed")).to_contain_text(missing)

    page.goto(f"{url}/#/")
    expect(page.locator("#health")).to_contain_text("This fault was injected")
    for node, left in [(4, 4), (5, 0)]:
        page.locator(f"#node-{node}").click()
        expect(page.locator(".link.broken")).to_have_count(left)
    all_agree(page, "1.6 kWh for 20 ct")
    expect(page.locator("body")).not_to_contain_text("of 4 signatures")
    submit(page, {USED: "1"})
    all_agree(page, "1 kWh for 12.5 ct")


def typing(page: Page, url: str) -> None:
    """A redraw leaves the caret where it is, and names stay text."""
    seller = page.get_by_label("Seller", exact=True)
    seller.fill("bakry")
    for _ in "ry":
        seller.press("ArrowLeft")
    for harm, count in [("cut", len(NODES) - 1), ("mend", 0)]:
        call(url, "break", node=3, harm=harm)
        expect(page.locator(".link.broken")).to_have_count(count)
    page.keyboard.type("e\n")
    expect(page.locator("#trade-status")).to_contain_text("two different names")
    submit(page, {"Seller": EVIL, "Buyer": "mill"})
    all_agree(page, f"{EVIL}: 3 kWh to the grid")


def forgery(page: Page, url: str) -> None:
    """Another node's signature doesn't pass for that of node 3."""

    def impersonate(route):
        sent = route.request.post_data_json
        if sent.get("local") and sent["node"] == 3:
            route.fulfill(json=call(url, "relay", **sent | {"node": 2}), headers={"gridseal-now": "1"})
        else:
            route.fallback()

    page.route("**/api/relay", impersonate)
    submit(page, {USED: "2"})
    shows(page, 3, "invalid signature")
    page.unroute("**/api/relay", impersonate)
    all_agree(page, "2 kWh for 25 ct")


def miscalculation(page: Page, url: str) -> None:
    """A node that computes something else is marked, even on its own page."""
    other = "http://" + call(url, "cluster/nodes")["nodes"][1]["api"]
    call(other, "break", node=1, harm="wrong")
    book_and_seal(other, "shed", 1)
    expect(page.locator("#node-1")).to_contain_text("different result")
    submit(page, {USED: "0.4"})
    shows(page, 2, "same result", "0.4 kWh for 5 ct")
    shows(page, 1, "different result")
    expect(page.locator("#agreement")).to_contain_text(f"same on nodes {', '.join(map(str, NODES[1:-1]))} and {NODES[-1]}. Node 1 has an alarm")
    page.get_by_title("Mend node 1").click()
    all_agree(page, "0.4 kWh for 5 ct")


def phone(page: Page, _url: str) -> None:
    """The node that is cut off serves the page. In a new tab, the form corrects the earlier trade instead of doubling it."""
    page.set_viewport_size({"width": 360, "height": 740})
    page.evaluate("sessionStorage.clear()")
    page.reload()
    differ(page, 1)
    for node in NODES:
        expect(page.locator(f"#result-{node}")).to_be_in_viewport()
    assert len(set(page.locator(".result").evaluate_all("all => all.map(one => one.offsetTop)"))) == (len(NODES) + 2) // 3
    page.get_by_title("Mend node 1").click()
    all_agree(page, "3.2 kWh for 64 ct")


def second_buyer(page: Page, _url: str) -> None:
    """The result says where the rest of the seller's energy went, after corrections too."""
    submit(page, {"Seller": "windmill", "Buyer": "forge", USED: "3.5"})
    all_agree(page, "3.5 kWh for 70 ct")
    submit(page, {USED: "3"})
    all_agree(page, "3 kWh for 60 ct")
    expect(page.locator("#result-1")).not_to_contain_text("another trade")
    submit(page, {"Buyer": "school"})
    all_agree(page, "1 kWh for 20 ct", "windmill: 3 kWh to forge in another trade", "school: 2 kWh from the grid")
    fits(page)


def lists(page: Page, url: str) -> None:
    """The lists are complete, and lead to assets that have no values yet."""
    call(url, "contract/add", contractId="a-first", assetId="shop", partnerId="barn", direction="from", energy=5000, price=205_000)
    for asset in ("barn", "shop"):
        page.get_by_role("link", name="Contracts", exact=True).click()
        expect(page.get_by_role("heading", level=1)).to_have_text("Contracts")
        row = page.get_by_role("row").filter(has_text="a-first")
        expect(row.get_by_role("cell")).to_have_text(["a-firstas_available", "barn → shop", "active", "5 kWh", "20.5"])
        fits(page)
        row.get_by_role("link", name=asset).click()
        expect(page.get_by_role("heading", level=1)).to_have_text(asset)
        expect(row).to_be_visible()

    ids = [asset["assetId"] for asset in call(url, "asset/find")]
    for start in range(0, len(ids), 100):
        page.get_by_role("link", name="Next" if start else "Assets").click()
        expect(page.locator("td:first-child")).to_have_text(ids[start : start + 100])
        fits(page)
    expect(page.get_by_role("link", name="Next")).to_have_count(0)
    page.get_by_role("link", name="production1").click()
    expect(page.get_by_role("main")).to_contain_text("It draws from and delivers to seller1.")


def pictures(page: Page, folder: str) -> None:
    page.locator(".chart svg").first.wait_for()
    page.screenshot(path=f"{folder}/page.png", full_page=True)
    differ(page, 3)
    page.locator("#trade").screenshot(path=f"{folder}/trade.png")
    page.get_by_title("Mend node 3").click()
    all_agree(page)


def main(url: str, folder: str | None = None) -> None:
    NODES.extend(one["node"] for one in call(url, "cluster/nodes")["nodes"])
    troubles = []
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=FLAGS)
        page = browser.new_page(locale="en-GB", timezone_id=ZONE, viewport={"width": 1100, "height": 800})
        page.set_default_timeout(60_000)
        expect.set_options(timeout=60_000)
        page.on("pageerror", lambda error: troubles.append(str(error)))
        page.on("console", lambda said: "Content Security" in said.text and troubles.append(said.text))
        page.goto(url)
        if folder:
            pictures(page, folder)
        else:
            for step in (demonstration, placeholder_prices, desktop, links, clicking, reloading, two_cut_off, typing, forgery, miscalculation, phone,
                         second_buyer, lists):
                step(page, url)
        browser.close()
    assert not troubles, troubles


if __name__ == "__main__":
    main(*sys.argv[1:])
