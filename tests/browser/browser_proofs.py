"""The page's verifier accepts proofs from before and after rules 6, and no salt that doesn't belong to the leaf.

usage: browser_proofs.py URL
The node is a development cluster's, follows rules 5, and knows rules 6.
"""

import shutil
import sys
from typing import Any

from browser_live import FLAGS, call
from playwright.sync_api import sync_playwright

IS_VALID = """async ([proof, voters]) => {
  const { keys, verify } = await import('/page/verify.js')
  return verify(proof, keys(voters)).then(() => true, () => false)
}"""


def sealed_proof(url: str, epoch: int) -> dict[str, Any]:
    for meter in ("flat1", "flat2"):
        call(url, "balancing/setSettlement", meterId=meter, epoch=epoch, drawn=737, label="meter")
    call(url, "balancing/sealEpoch", epoch=epoch)
    return call(url, "balancing/proof", assetId="flat1", epoch=epoch)


def with_salt(proof: dict[str, Any], salt: str | None) -> dict[str, Any]:
    return {**proof, "path": {**proof["path"], "salt": salt}}


def main(url: str) -> None:
    old = sealed_proof(url, 1)
    call(url, "cluster/adoptRules", rules=6)
    new = sealed_proof(url, 2)
    assert "salt" not in old["path"] and "salt" in new["path"]

    voters = call(url, "cluster/voters")
    proofs = [old, new, with_salt(old, new["path"]["salt"]), with_salt(new, None), with_salt(new, "00" * 16)]
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"), headless=True, args=FLAGS)
        page = browser.new_page()
        page.goto(url)
        verdicts = [page.evaluate(IS_VALID, [proof, voters]) for proof in proofs]
        browser.close()
    assert verdicts == [True, True, False, False, False], verdicts


if __name__ == "__main__":
    main(*sys.argv[1:])
