"""Downloads a bill in a headless Chromium before and after its last epoch is sealed: only the first is called not final.
Then a seller without values makes the page offer a draft or an acceptance, and a slow bill is awaited while its node is alive.

usage: browser_bill.py URL
The node is a development cluster's, and seals nothing by itself.
"""

import json
import re
import shutil
import sys
from urllib.parse import quote

from browser_live import FLAGS, NOON, ZONE, book_and_seal, call
from playwright.sync_api import Page, Route, expect, sync_playwright

# An id that looks like the notice must not set it off.
METER = 'NOT FINAL,"final":false'


def downloads(page: Page, is_final: bool) -> None:
    offer = page.get_by_role("region", name="Bill")
    for kind in ("html", "csv", "json"):
        with page.expect_download() as download:
            offer.get_by_role("button", name=kind).click()
        notice = "" if is_final else " This bill is not final: its remarks name the epochs that may change."
        expect(offer.get_by_role("status")).to_have_text(f"Downloaded {download.value.suggested_filename}.{notice}")
        expect(offer.get_by_role("status")).to_have_class("soft" if is_final else "bad")
        assert ("0.750" in download.value.path().read_text()) == is_final


def causes(page: Page, url: str) -> None:
    offer = page.get_by_role("region", name="Bill")
    expect(offer.get_by_role("listitem")).to_have_count(0)
    terms = {"direction": "to", "delivery": "matched", "energy": 900, "valid_from": NOON + 1, "valid_until": NOON + 1}
    call(url, "contract/add", contractId="brook", assetId="<b>weir", partnerId=METER, **terms)
    call(url, "balancing/sealEpoch", epoch=NOON + 1, brief=True)

    bills = {}
    for way in ("Download a draft", "Accept these causes"):
        offer.get_by_role("button", name="json").click()
        expect(offer.get_by_role("status")).to_contain_text("wasn’t made")
        expect(offer.get_by_role("listitem")).to_contain_text(['missing-values: values of "<b>weir"', "gridseal ppa end brook"])
        with page.expect_download() as download:
            offer.get_by_role("button", name=way).click()
        bill = json.loads(download.value.path().read_text())["bill"]
        bills[download.value.suggested_filename.split("-")[0]] = (bill.get("draft"), bill.get("accepted"))
    assert bills == {"draft": (True, None), "bill": (None, ["before-first-ppa", "missing-values"])}, bills

    # With an earlier PPA and the seller's values, only notes are left.
    call(url, "contract/add", contractId="spring", assetId="<b>weir", partnerId=METER, **terms | {"valid_from": NOON, "valid_until": NOON})
    for epoch in (NOON, NOON + 1):
        call(url, "balancing/setSettlement", meterId="<b>weir", epoch=epoch, drawn=0, label="meter")
        call(url, "balancing/sealEpoch", epoch=epoch, brief=True)


def slow_bill(page: Page) -> None:
    held: list[Route] = []

    def hold(route: Route) -> None:
        held.append(route)

    def request_and_pass_two_minutes() -> None:
        with page.expect_request(re.compile("/api/balancing/bill")):
            offer.get_by_role("button", name="csv").click()
        page.evaluate("() => { const now = performance.now.bind(performance); performance.now = () => now() + 120000 }")

    offer = page.get_by_role("region", name="Bill")
    status = offer.get_by_role("status")
    # The merit order asks for the diagnosis of a single epoch.
    page.route(re.compile("/api/balancing/(bill|diagnosis).*month="), hold)
    request_and_pass_two_minutes()
    expect(status).to_have_text(re.compile(r"Preparing the bill \(\d{3} s so far\)"))

    held.pop().continue_()
    expect(status).to_contain_text("Downloaded")
    expect(offer.get_by_role("listitem")).to_contain_text("still being checked")
    held.pop().continue_()
    expect(offer.get_by_role("listitem").first).to_contain_text("are all 0")

    page.route("**/healthz", lambda route: route.abort())
    request_and_pass_two_minutes()
    expect(status).to_have_text("This node is not responding.")
    held.pop().abort()


def main(url: str) -> None:
    book_and_seal(url, METER, NOON)
    call(url, "balancing/addSettlement", meterId=METER, epoch=NOON + 1, consumption=250, label="used")
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=FLAGS)
        page = browser.new_page(locale="en-GB", timezone_id=ZONE)
        page.set_default_timeout(60_000)
        expect.set_options(timeout=60_000)
        page.goto(f"{url}/#/asset/{quote(METER)}/{NOON}")
        downloads(page, is_final=False)
        call(url, "balancing/sealEpoch", epoch=NOON + 1, brief=True)
        page.reload()
        downloads(page, is_final=True)
        causes(page, url)
        slow_bill(page)
        browser.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
