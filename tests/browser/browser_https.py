"""Signs in to a jointly founded cluster over HTTPS in a headless Chromium, and opens a pool and a bill.

usage: browser_https.py URL SELLER_TOKEN BUYER_TOKEN FOLDER
The asset coop/roof has sold 2, 3 and 5 kWh by fixed shares. The buyer's invoice, its proof and pictures are saved in the folder.
"""

import re
import shutil
import sys
from pathlib import Path

from browser_live import FLAGS
from browser_merit import shows
from browser_parties import paste
from playwright.sync_api import expect, sync_playwright


def seller(page, url, token, folder):
    page.goto(f"{url}/#/asset/coop%2Froof")
    paste(page, token)
    shows(page, ("1a", "shared 20 %", "ann2 kWh"), ("1b", "shared 30 %", "ben3 kWh"), ("1c", "shared 50 %", "carl5 kWh"), ("the grid0 kWh",))
    expect(page.get_by_text("coop/roof has a pool, which divides its surplus by fixed shares: a, b, c.")).to_be_visible()
    page.get_by_role("button", name="Check this seal").click()
    expect(page.locator("#verdict")).to_contain_text("Verified against")
    expect(page.locator("#source")).to_be_empty()
    page.screenshot(path=folder / "pool.png", full_page=True)


def buyer(page, url, token, folder):
    """A buyer sees its own share, and none of the neighbours."""
    page.goto(f"{url}/#token={token}")
    page.get_by_role("region", name="Your assets").get_by_role("link", name="coop/ann").click()
    shows(page, ("1a", "shared 20 %", "roof2 kWh", "40 ct"), ("the grid3 kWh",), side="Purchases")
    expect(page.get_by_role("main")).not_to_contain_text("carl")

    # The trade was two days ago, so its month has seldom ended.
    page.get_by_role("button", name="Invoice (HTML)").click()
    expect(page.locator("#bill-status")).to_have_text(re.compile("Downloaded|wasn’t made"))
    accept = page.get_by_role("button", name="Accept these causes")
    first = "Accept these causes" if accept.count() else "Invoice (HTML)"
    expect(page.locator("#bill-diagnosis")).not_to_contain_text("missing")
    for button, name in [(first, "ann.invoice.html"), ("Proof of this invoice", "ann.proof.json")]:
        with page.expect_download() as download:
            page.get_by_role("button", name=button).click()
        download.value.save_as(folder / name)
    page.screenshot(path=folder / "bill.png", full_page=True)

    page.goto((folder / "ann.invoice.html").as_uri())
    expect(page.get_by_text("coop/ann owes 0.40 to coop/roof")).to_be_visible()


def main(url, seller_token, buyer_token, folder):
    assert url.startswith("https://"), url
    troubles = []
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=FLAGS)
        # The node's certificate is self-signed, so a user would have to accept it too.
        page = browser.new_page(locale="en-GB", timezone_id="UTC", ignore_https_errors=True)
        page.set_default_timeout(60_000)
        expect.set_options(timeout=60_000)
        page.on("pageerror", lambda error: troubles.append(str(error)))
        seller(page, url, seller_token, Path(folder))
        buyer(page, url, buyer_token, Path(folder))
        browser.close()
    assert not troubles, troubles


if __name__ == "__main__":
    main(*sys.argv[1:])
