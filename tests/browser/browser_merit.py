"""Reorders a seller's PPAs in a headless Chromium, sees the energy go to another buyer, and downloads the invoice with its proof.

usage: browser_merit.py URL FOLDER
The node is a development cluster's, and seals nothing by itself. The downloads are saved in the folder.
"""

import re
import shutil
import sys
from pathlib import Path

from browser_live import FLAGS, NOON, call
from browser_trade import EVIL, fits
from playwright.sync_api import Page, expect, sync_playwright


def sell(url, contract, seller, buyer, ct=20, **terms):
    terms = {"direction": "to", "delivery": "matched", "energy": 5000, "price": int(ct * 10_000)} | terms
    call(url, "contract/add", contractId=contract, assetId=seller, partnerId=buyer, **terms)


def seal(url, epoch, **values):
    for meter, wh in values.items():
        call(url, "balancing/setSettlement", meterId=meter, epoch=epoch, drawn=wh, label="meter")
    call(url, "balancing/sealEpoch", epoch=epoch, brief=True)


def shows(page, *rows, side="Sales"):
    """The table has exactly these rows, each with these texts in order."""
    patterns = [re.compile(".*".join(map(re.escape, row))) for row in rows]
    expect(page.get_by_role("table", name=f"{side}, in merit order").locator("tbody tr")).to_have_text(patterns)


def reorder(page, url, _folder):
    """A move changes its epoch once that is sealed again, and no earlier one."""
    sell(url, "bread", "roof", "bakery")
    sell(url, "old", "roof", "bakery", valid_until=NOON - 200)
    sell(url, "milk", "roof", "dairy", 22.5)
    sell(url, EVIL, "roof", "school", valid_from=NOON + 96)
    seal(url, NOON - 96, roof=-6000, bakery=2500, dairy=3000)
    seal(url, NOON, roof=-4000, bakery=2500, dairy=3000)
    bread, future, nothing = ("bread", "bakery2.5 kWh20 ct/kWh50 ct"), (EVIL, "begins"), ("the grid0 kWh",)
    page.goto(f"{url}/#/asset/roof")
    shows(page, bread, ("milk", "dairy1.5 kWh22.5 ct/kWh33.75 ct"), future, nothing)
    expect(page.get_by_text("1 ended PPA")).to_be_visible()

    up, status = page.get_by_role("button", name="Move milk up"), page.get_by_role("region", name="Sales").get_by_role("status")
    up.press("Enter")
    expect(status).to_contain_text("milk is served before bread")
    shows(page, ("milk", "dairy1.5 kWh"), bread, future, nothing)
    expect(up).to_be_focused()
    expect(up).to_be_disabled()
    page.reload()
    expect(page.get_by_text("sealed under an earlier order")).to_be_visible()
    page.get_by_role("button", name="Seal again").click()
    shows(page, ("milk", "dairy3 kWh", "67.5 ct"), ("bread", "bakery1 kWh20 ct/kWh20 ct"), future, nothing)
    expect(status).to_have_text("Sealed.")
    page.get_by_role("button", name="Move bread down").click()
    shows(page, ("milk",), future, ("bread",), nothing)
    page.get_by_role("button", name="Seal again").click()
    expect(status).to_contain_text("no delivery has changed")
    assert not re.search(r"\d M?Wh", page.locator("main").text_content())

    page.goto(f"{url}/#/asset/roof/{NOON}/0")
    shows(page, ("milk", "dairy1.5 kWh"), future, bread, nothing)
    expect(up).to_have_count(0)
    page.goto(f"{url}/#/asset/bakery/{NOON}")
    shows(page, ("bread", "roof1 kWh"), ("the grid1.5 kWh",), side="Purchases")
    page.set_viewport_size({"width": 360, "height": 740})
    page.goto(f"{url}/#/asset/roof/{NOON - 96}")
    shows(page, bread, ("milk", "dairy3 kWh"), future, ("the grid0.5 kWh",))
    expect(page.get_by_text("earlier order")).to_have_count(0)
    fits(page)


def invoice(page, url, folder):
    """The invoice has the new order's amounts, and one without causes prints on one A4 page."""
    # Only two epochs of the month have values.
    page.get_by_role("button", name="Invoice (HTML)").click()
    for button, name in [("Accept these causes", "roof.invoice.html"), ("Proof of this invoice", "roof.proof.json")]:
        with page.expect_download() as download:
            page.get_by_role("button", name=button).click()
        download.value.save_as(folder / name)
    page.goto((folder / "roof.invoice.html").as_uri())
    expect(page.get_by_role("row").filter(has_text="owes roof")).to_have_text(["bakery owes roof0.70", "dairy owes roof1.35"])
    expect(page.get_by_role("img", name="kWh on each day")).to_be_visible()
    fits(page)

    complete = call(url, "balancing/bill", assetId="roof", to=NOON, format="invoice_with_proof", **{"from": NOON})
    (folder / "complete.html").write_text(complete["invoice"])
    page.goto((folder / "complete.html").as_uri())
    sheets = re.findall(rb"/MediaBox \[0 0 (\S+) (\S+)\]", page.pdf(prefer_css_page_size=True))
    assert [[round(float(points) / 72 * 25.4) for points in sheet] for sheet in sheets] == [[210, 297]], sheets


def fixed_places(page, url, _folder):
    """Firm sales, those that buyers own, and pools are listed but can't be moved. A sale to the upstream isn't part of the rest."""
    call(url, "asset/upsert", assetId="wind", balancerule={"from": "town", "to": "farm"})
    sell(url, "home", "wind", "farm", priority=2, energy=700, delivery="as_available")
    sell(url, "theirs", "mill", "wind", direction="from")
    sell(url, "base", "wind", "forge", priority=3, energy=1000, delivery="firm", valid_from=NOON + 1, valid_until=NOON + 1)
    for flat in ("ann", "ben"):
        sell(url, flat, "block", flat, delivery="shared")
    seal(url, NOON + 1, wind=-4000, mill=2000, block=-1000, ann=1000, ben=1000)
    page.goto(f"{url}/#/asset/wind/{NOON + 1}")
    shows(page, ("base", "forge1 kWh"), ("theirs", "mill2 kWh"), ("home", "farm0.7 kWh"), ("the rest", "farm0.3 kWh"))
    expect(page.get_by_role("button", name="Move")).to_have_count(0)
    page.goto(f"{url}/#/asset/block/{NOON + 1}")
    expect(page.get_by_text("which a new order would split")).to_be_visible()
    expect(page.get_by_role("button", name="Move")).to_have_count(0)


def versions(page, url, _folder):
    """A repriced PPA keeps its one row, which has the sealed amount until the epoch is sealed again."""
    epoch = NOON + 2
    sell(url, "sun", "barn", "shop")
    sell(url, "spare", "barn", "inn")
    seal(url, epoch, barn=-3000, shop=2000, inn=2000)
    page.goto(f"{url}/#/asset/barn/{epoch}")
    spare, rest = ("spare", "inn1 kWh"), ("the grid0 kWh",)
    for old, new, before, ct in [("sun", "sun@2", 20, 25), ("sun@2", "winter", 25, 30)]:
        call(url, "contract/replace", contractId=old, newId=new, price=ct * 10_000, energy=5000, valid_from=epoch)
        page.reload()
        shows(page, ("sun", f"shop2 kWhsealed under earlier terms{ct} ct/kWh{2 * before} ct"), spare, rest)
        page.get_by_role("button", name="Seal again").click()
        shows(page, ("sun", f"shop2 kWh{ct} ct/kWh{2 * ct} ct"), spare, rest)
    page.get_by_role("button", name="Move sun down").click()
    shows(page, spare, ("sun",), rest)
    page.get_by_role("button", name="Seal again").click()
    shows(page, ("spare", "inn2 kWh"), ("sun", "shop1 kWh30 ct/kWh30 ct"), rest)


def generated(page: Page, url: str, _folder: Path) -> None:
    """A community's and a study's contracts take a line each, and no view shows their placeholders."""
    sell(url, "elm/1/river", "elm/sales/weir", "elm/member/mill", 0, energy=2**32)
    for group in ("Oak 0123abcd", "Oak 4567cdef"):
        sell(url, f"{group} / agreement 1", f"{group} / A / fed in", f"{group} / B / drawn", 17, energy=2**40)
    seal(url, NOON + 3, **{"elm/sales/weir": -3000, "elm/member/mill": 2000})
    # From March 2024 to September 2025.
    sell(url, "expired", "shed", "kiosk", valid_from=1_900_000)
    call(url, "contract/cancel", contractId="expired", valid_from=1_953_000)
    page.goto(f"{url}/#/contracts")
    expect(page.get_by_role("main")).to_contain_text("The community elm has 1 contract.The study Oak has 2 contracts.")
    rows = page.get_by_role("row")
    expect(rows.filter(has_text="bread")).to_be_visible()
    expect(rows.filter(has_text="expired")).to_contain_text(re.compile("ended, valid from .*2024.* until .*2025"))
    expect(rows.filter(has_text=re.compile("elm|Oak"))).to_have_count(0)

    page.get_by_role("link", name="Show all contracts").click()
    expect(rows.filter(has_text="river")).to_contain_text("no limit–")
    expect(rows.filter(has_text="0123abcd")).to_contain_text("no limit17.0")
    page.get_by_role("link", name="weir").click()
    shows(page, ("elm/1/rivermatchedelm/member/mill2 kWh––",), ("the rest",))


def keyboard(page: Page, url: str, _folder: Path) -> None:
    """The button keeps the focus while its trade is sealed."""
    page.goto(url)
    button = page.locator("#trade-seal")
    button.press("Enter")
    expect(page.locator("#result-1")).to_contain_text("2.5 kWh for 50 ct")
    expect(button).to_be_enabled()
    expect(button).to_be_focused()


def main(url, folder):
    troubles = []
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=FLAGS)
        page = browser.new_page(locale="en-GB")
        page.set_default_timeout(60_000)
        expect.set_options(timeout=60_000)
        page.on("pageerror", lambda error: troubles.append(str(error)))
        for step in (reorder, invoice, fixed_places, versions, generated, keyboard):
            step(page, url, Path(folder).resolve())
        browser.close()
    assert not troubles, troubles


if __name__ == "__main__":
    main(*sys.argv[1:])
