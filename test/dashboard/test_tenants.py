"""What a tenant's token sees, and what happens when it is revoked or expires."""

from __future__ import annotations

import json

from cluster import Shop, shows, visit
from playwright.sync_api import Page, expect

VIEWS = ["", "services", "tasks", "actors", "dead-letters", "jobs", "nodes", "instances", "calls", "streams"]


def log_in(tab: Page, shop: Shop, tenant: str, role: str, ttl: str = "1h") -> str:
    cluster = shop.cluster
    token = json.loads(cluster.yr("token", "create", "--tenant", tenant, "--role", role, "--ttl", ttl, "-o", "json"))
    cluster.log_in(tab, "--address", cluster.endpoints["function_master"], "--token", token["token"])
    return str(token["id"])


def test_a_viewer_sees_its_tenant_and_changes_nothing(tab: Page, shop: Shop) -> None:
    log_in(tab, shop, "default", "viewer")
    shows(tab, "job nightly", "instance labels.Printer", "default/shop")
    visit(tab, "actors/Account/ada")
    shows(tab, "100000")
    expect(tab.locator("main").get_by_role("button")).to_have_count(0)
    visit(tab, "logs")
    shows(tab, "Not available with your token")
    expect(tab.get_by_role("alert")).to_have_count(0)


def test_another_tenant_sees_nothing_of_the_shop_and_is_logged_out_by_a_revocation(tab: Page, shop: Shop) -> None:
    token = log_in(tab, shop, "bank", "developer")
    shows(tab, "Nothing has failed in the last hour.")
    for view in VIEWS:
        visit(tab, view)
        expect(tab.locator(".empty" if view != "nodes" else "tbody")).to_be_visible()
        expect(tab.get_by_role("alert")).to_have_count(0)
        expect(tab.get_by_text("Not available")).to_have_count(0)
    shop.cluster.yr("token", "revoke", token)
    shows(tab, "Your login has expired or was revoked")


def test_a_token_that_expires_ends_its_login(tab: Page, shop: Shop) -> None:
    try:
        log_in(tab, shop, "bank", "viewer", ttl="6s")
    except AssertionError:  # This machine took longer to log in than the token lasts.
        log_in(tab, shop, "bank", "viewer", ttl="30s")
    shows(tab, "Your login has expired or was revoked")
