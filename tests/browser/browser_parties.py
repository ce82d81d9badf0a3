"""Signs in to a jointly founded cluster in a headless Chromium, as a reader of one asset, as an operator and as an admin.

usage: browser_parties.py FILE
The JSON file has the node's `url`, `tokens`, signed `envelopes` in base64url, the `contract` that is proposed to the operator, and the
`digest` of the action that waits for the admin.
"""

import json
import shlex
import shutil
import sys
import urllib.request
from pathlib import Path

from playwright.sync_api import Page, expect, sync_playwright


def submit(given, name):
    body = json.dumps({"envelope": given["envelopes"][name]}).encode()
    request = urllib.request.Request(f"{given['url']}/api/envelope/submit", body, {"content-type": "application/json"})
    urllib.request.urlopen(request).close()


def paste(page: Page, token):
    page.get_by_label("Token", exact=True).fill(token)
    page.get_by_role("button", name="Sign in").click()


def refusals(page: Page, given):
    page.goto(f"{given['url']}/#/asset/coop%2Froof")
    expect(page.get_by_role("heading", level=1)).to_have_text("Sign in")
    expect(page.locator("#health")).to_have_text("Not signed in.")
    for token, message in [("ä <b>", "malformed"), (given["tokens"]["expired"], "Your token has expired.")]:
        paste(page, token)
        expect(page.get_by_role("alert")).to_contain_text(message)


def reader(page: Page, given):
    """The view that was asked for opens, follows the ledger, and closes when the grant is revoked."""
    paste(page, given["tokens"]["reader"])
    journal = page.get_by_role("region", name="Journal")
    expect(journal).to_contain_text("4.321 kWh")
    expect(page.locator("#health")).to_contain_text("Healthy")
    page.get_by_text("Check it without this page").click()
    with page.expect_download() as download:
        page.get_by_role("link", name="Download proof.json").click()
    assert json.loads(Path(download.value.path()).read_text())["seal"]["asset"] == "coop/roof"
    # Only an event redraws this view.
    submit(given, "late")
    expect(journal).to_contain_text("0.765 kWh")

    page.goto(f"{given['url']}/#/asset/factory%2Fhall")
    expect(page.get_by_role("main")).to_contain_text("the role “reader” on “factory/hall”")
    page.goto(f"{given['url']}/#/")
    page.reload()
    expect(page.get_by_role("region", name="Your assets").get_by_role("link")).to_have_text(["coop/roof"])
    expect(page.get_by_role("region", name="Waiting for you")).to_contain_text("Nothing waits")
    submit(given, "revoke")
    expect(page.get_by_role("alert")).to_contain_text("unknown to this cluster")


def operator(page: Page, given):
    page.goto(f"{given['url']}/#token={given['tokens']['operator']}")
    proposals = page.get_by_role("table", name="Proposed contracts")
    expect(proposals.get_by_role("cell").first).to_have_text(given["contract"])
    expect(proposals).to_contain_text("40 ct/kWh")
    assert page.url == f"{given['url']}/#/"
    words = shlex.split(proposals.locator("code").inner_text())
    assert words == ["gridseal", "approve", given["contract"], "--terms", given["terms"], "--key", "FILE"], words
    expect(page.get_by_role("region", name="Waiting for you")).not_to_contain_text(given["digest"])
    page.get_by_role("button", name="Sign out").click()
    page.reload()
    expect(page.get_by_role("heading", level=1)).to_have_text("Sign in")


def admin(page: Page, given):
    paste(page, given["tokens"]["admin"])
    actions = page.get_by_role("table", name="Actions that lack your signature")
    expect(actions.locator("code").last).to_have_text(f"gridseal approve {given['digest']} --key FILE")
    expect(page.get_by_role("region", name="Your assets")).to_contain_text("may read no asset")


def auditor(page: Page, given):
    """A role on every asset gets the usual overview."""
    page.goto("about:blank")
    page.goto(f"{given['url']}/#token={given['tokens']['auditor']}")
    expect(page.get_by_role("region", name="Nodes")).to_contain_text("Node 3")
    expect(page.get_by_role("region", name="Epochs").get_by_role("link")).to_have_count(1)


def main(file):
    given = json.loads(Path(file).read_text())
    troubles, addresses = [], []
    flags = ["--disable-gpu", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync"]
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=flags)
        page = browser.new_page(locale="en-GB")
        page.set_default_timeout(60_000)
        expect.set_options(timeout=60_000)
        page.on("pageerror", lambda error: troubles.append(str(error)))
        page.on("dialog", lambda dialog: troubles.append(dialog.message))
        page.on("console", lambda said: "Content Security" in said.text and troubles.append(said.text))
        page.on("request", lambda request: addresses.append(request.url + request.headers.get("referer", "")))
        for step in (refusals, reader, operator, admin, auditor):
            step(page, given)
        browser.close()
    assert not troubles, troubles
    assert not [address for address in addresses if any(token in address for token in given["tokens"].values())]


if __name__ == "__main__":
    main(*sys.argv[1:])
