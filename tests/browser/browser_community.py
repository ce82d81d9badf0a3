"""Runs a small community on a jointly founded cluster, and looks at it in a headless Chromium as its treasurer and as two tenants.

usage: browser_community.py URL GRIDSEAL FOLDER
The folder is a party's, with `treasurer.key` and `metering.key` for `lane/`. If $GRIDSEAL_SCREENSHOTS names a folder, it gets pictures.

The community runs for the last three days of a month and the first of the next. Its roof covers all demand, at 0.10 per kWh.
Ann leaves the flat to Ben after two days, which the treasurer learns only after the import.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path

from browser_live import FLAGS
from playwright.sync_api import Page, expect, sync_playwright

URL, GRIDSEAL, FOLDER = sys.argv[1:]
DAY, QUARTER = timedelta(days=1), timedelta(minutes=15)
# Recent enough to need nobody's consent.
LAST = (datetime.now(UTC).replace(day=1, hour=0, minute=0, second=0, microsecond=0) - DAY).replace(day=1)
DAYS = [LAST - back * DAY for back in (3, 2, 1, 0)]
MONTH, NEXT = f"{DAYS[0]:%Y-%m}", f"{LAST:%Y-%m}"
SHOP = "<img src=x onerror=alert(1)>"
MEASURED, ESTIMATED = 220, 67


def run(*arguments, key="treasurer.key", code=0):
    options = ["--key", key] if key else []
    done = subprocess.run([GRIDSEAL, *arguments, *options], cwd=FOLDER, capture_output=True, text=True, check=False)
    assert done.returncode == code, (arguments, done)
    return (done.stderr if done.returncode else done.stdout).strip()


def meters(name, direction="drawn"):
    return f'meters = [{{ id = "{name}", direction = "{direction}" }}]'


def write_community(moved=None):
    tenants = f'{{ name = "Ann", {meters("flat")} }}'
    if moved:
        tenants = f"""{{ name = "Ann", {meters("flat")}, until = "{moved - DAY:%F}" }},
            {{ name = "Ben", {meters("flat")}, from = "{moved:%F}" }}"""
    Path(FOLDER, "community.toml").write_text(f"""
        name = "lane"
        time_zone = "UTC"
        currency = "EUR"
        files = [{{ path = "*.edi" }}]
        operation = {{ from = "{DAYS[0]:%F}", until = "{LAST:%F}" }}
        tariff = [{{ name = "all", buy = "30 ct", sell = "5 ct" }}]
        sharing = {{ key = "dynamic", price = "10 ct" }}
        member = [{{ name = "Sun", {meters("roof", "fed-in")} }}, {{ name = "{SHOP}", {meters("shop")} }}, {tenants}]
    """)


def write_day(meter, day, kwh, quality=MEASURED):
    """An MSCONS message with the same value in each quarter-hour. A negative one is fed in."""
    segments = ["UNH+1+MSCONS:D:04B:UN:2.4c", "BGM+7+D+9", "UNS+D", "NAD+DP", f"LOC+172+{meter}", "LIN+1"]
    segments.append(f"PIA+5+1-1?:{2 if kwh < 0 else 1}.29.0:SRW")
    for start in (day + quarter * QUARTER for quarter in range(96)):
        segments += [f"QTY+{quality}:{abs(kwh)}", f"DTM+163:{start:%Y%m%d%H%M}?+00:303", f"DTM+164:{start + QUARTER:%Y%m%d%H%M}?+00:303"]
    head = "UNB+UNOC:3+9900000000001:500+9900000000002:500+260101:0800+R++TL"
    name = f"{meter}-{day:%F}.edi"
    Path(FOLDER, name).write_text("'".join(["UNA:+.? ", head, *segments, f"UNT+{len(segments) + 1}+1", "UNZ+1+R", ""]))
    return name


def import_values(*files):
    summary = json.loads(run("community", "import", "--json", *files, key="metering.key"))
    epochs = json.loads(run("call", "balancing.epochs", "limit=1000", "--json", key="metering.key"))
    assert len(epochs) == 4 * 96 and all(epoch["certified"] and epoch["allSealed"] for epoch in epochs), epochs
    return [summary[count] for count in ("new", "changed", "estimated")]


def set_up():
    write_community()
    run("community", "apply", "--allow-names")
    for day, kwh in zip(DAYS, (0.1, 0.15, 0.333, 0.2), strict=True):
        write_day("roof", day, -1)
        write_day("flat", day, kwh, ESTIMATED if day == DAYS[2] else MEASURED)
    # The shop is closed: a measured 0 on two days, and no values on the others.
    for day in DAYS[2:]:
        write_day("shop", day, 0)
    assert import_values() == [960, 0, 96]
    write_community(moved=DAYS[2])
    run("community", "apply", "--allow-names")
    for name in ("Ann", "Ben"):
        public = run("keys", "new", f"{name}.key", key=None)
        run("call", "access.grant", f"key={public}", "role=reader", f"scope=lane/member/{name}")


def sign_in(page: Page, name):
    page.goto(f"{URL}/#token={run('token', key=f'{name}.key')}")


def picture(page: Page, name):
    """Also checks that the view fits a phone."""
    for width in (390, 1200):
        page.set_viewport_size({"width": width, "height": 800})
        page.wait_for_function("() => document.documentElement.scrollWidth <= innerWidth")
        if folder := os.environ.get("GRIDSEAL_SCREENSHOTS"):
            page.screenshot(path=f"{folder}/{name}-{width}.png", full_page=True)


def days(first, last=None):
    """Matches `3 Nov` or `3–5 Nov` at the start of a text."""
    return re.compile(rf"^{first.day}\s" if last is None else rf"^{first.day}\s?–\s?{last.day}\s")


def figure(page: Page, name):
    return page.locator(f"dt:text-is('{name}') + dd")


def answer(page: Page, name, route, **parameters):
    token = run("token", key=f"{name}.key")
    return page.request.get(f"{URL}/api/{route}", params=parameters, headers={"authorization": f"Bearer {token}"})


def treasurer(page: Page):
    sign_in(page, "treasurer")
    page.get_by_role("region", name="Communities").get_by_role("link", name="lane").click()
    expect(page.get_by_label("Month", exact=True)).to_have_value(MONTH)
    missing, estimated = (page.get_by_role("table", name=f"{kind} values").get_by_role("cell") for kind in ("Missing", "Estimated"))
    expect(missing).to_have_text(["shop", SHOP, days(*DAYS[:2]), "192"])
    expect(estimated).to_have_text(["flat", "Ben", days(DAYS[2]), "96"])
    runs = page.get_by_role("region", name="Billing runs")
    expect(runs).to_contain_text("No month is billed yet")

    # The view follows the ledger without a reload.
    page.goto(f"{page.url}/{MONTH}")
    # The flat's estimate is the same in every quarter-hour of its day.
    run("community", "bill", "--month", MONTH, "--final", "--allow-missing", "--accept", "spread-values")
    expect(runs.get_by_role("cell")).to_have_text(["1", f"{DAYS[0]:%B %Y}", re.compile("."), "some were missing"])
    picture(page, "treasurer")
    assert import_values(write_day("shop", DAYS[0], 0), write_day("flat", DAYS[2], 0.333)) == [96, 96, 0]
    expect(missing).to_have_text(["shop", SHOP, days(DAYS[1]), "96"])
    expect(estimated).to_have_count(0)
    page.get_by_label("Month", exact=True).select_option(NEXT)
    expect(page.get_by_role("region", name="Meter values")).to_contain_text("Every meter has a value")
    page.get_by_role("region", name="Members").get_by_role("link", name="Sun").click()
    expect(figure(page, "You receive")).to_have_text("1.92 EUR")
    expect(figure(page, "To the grid")).to_have_text("76.800 kWh")
    picture(page, "seller")


def former_tenant(page: Page):
    sign_in(page, "Ann")
    expect(page.get_by_role("heading", level=1)).to_have_text("Ann in lane")
    expect(page.get_by_role("option")).to_have_text([f"{DAYS[0]:%B %Y}"])
    expect(page.locator("dd")).to_have_text(["2.40 EUR", "4.80 EUR", "24.000 kWh", "0.000 kWh"])
    expect(page.locator("#days td:first-child")).to_have_text([days(day) for day in DAYS[:2]])
    expect(page.locator(".chart .bars").first).to_be_visible()
    for button, name in (("Invoice", "ann.html"), ("Proof", "ann.proof.json")):
        with page.expect_download() as download:
            page.get_by_role("button", name=button).click()
        download.value.save_as(Path(FOLDER, name))
    assert "2.40" in run("verify", "ann.proof.json", "ann.html", "--genesis", "data/genesis.json", key=None)
    picture(page, "member")

    page.goto(f"{URL}/#/member/lane%2Fcommunity/lane%2Fmember%2FAnn/{NEXT}")
    expect(page.get_by_role("alert")).to_contain_text("This month is outside the membership")
    expect(page.locator("dd")).to_have_count(0)
    page.goto(f"{URL}/#/community/lane%2Fcommunity")
    expect(page.get_by_role("main")).to_contain_text("Only the community’s treasurer")


def new_tenant(page: Page):
    sign_in(page, "Ben")
    expect(page.get_by_role("region", name=f"{LAST:%B %Y}")).to_contain_text("Not billed yet")
    expect(figure(page, "From the community")).to_have_text("19.200 kWh")
    page.get_by_role("region", name="Invoices").get_by_role("link").click()
    expect(figure(page, "You pay")).to_have_text("3.20 EUR")
    expect(page.get_by_role("main")).to_contain_text("Meter flat has estimated values for 96 quarter-hours")
    expect(page.locator("#days td:first-child")).to_have_text([days(DAYS[2])])


def the_node_enforces_it(page: Page):
    month = {"community": "lane/community", "month": MONTH}
    before, after = (int(day.timestamp()) // 900 for day in DAYS[1:3])
    ann = {"assetId": "lane/member/Ann"}
    for name, route, parameters, status in [
        ("Ann", "community/invoice", {**month, "member": "lane/member/Ben"}, 403),
        ("Ann", "community/run", month, 403),
        ("Ann", "community/proofs", month, 403),
        ("Ann", "balancing/journal", {**ann, "epoch": before}, 200),
        ("Ann", "balancing/journal", {**ann, "epoch": after}, 403),
        ("Ann", "balancing/bill", {**ann, "from": before, "to": after - 1}, 200),
        ("Ann", "balancing/bill", {**ann, "from": before, "to": after}, 403),
        ("Ben", "balancing/journal", {"assetId": "lane/meter/flat", "epoch": before}, 403),
    ]:
        got = answer(page, name, route, **parameters)
        assert got.status == status, (name, route, parameters, got.text())


def a_move_after_the_invoice(page: Page):
    """Ann left a day earlier still. Her invoice has that day, so it closes, and the next one credits it."""
    write_community(moved=DAYS[1])
    digest = re.search("[0-9a-f]{64}", run("community", "apply", code=1))[0]
    for party in ("factory", "grid"):
        run("approve", digest, key=f"../{party}/data/admin.key")
    run("community", "apply")
    run("community", "bill", "--month", NEXT, "--final", "--allow-missing")
    sign_in(page, "Ann")
    expect(page.get_by_role("alert")).to_contain_text("turned out to be somebody else’s")
    page.get_by_role("row", name="1.44 EUR to receive").get_by_role("link").click()
    expect(page.locator("dd")).to_have_text(["1.44 EUR"])
    expect(page.get_by_role("main")).to_contain_text(f"a credit of 1.44 EUR that corrects {DAYS[0]:%B %Y}")
    expect(page.locator("#days")).to_have_count(0)


def main():
    set_up()
    troubles = []
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=FLAGS)
        # West of the community, where its days begin on the day before.
        page = browser.new_page(locale="en-GB", timezone_id="America/Los_Angeles")
        page.set_default_timeout(60_000)
        expect.set_options(timeout=60_000)
        page.on("pageerror", lambda error: troubles.append(str(error)))
        page.on("console", lambda said: "Content Security" in said.text and troubles.append(said.text))
        for step in (treasurer, former_tenant, new_tenant, the_node_enforces_it, a_move_after_the_invoice):
            step(page)
        browser.close()
    assert not troubles, troubles


if __name__ == "__main__":
    main()
