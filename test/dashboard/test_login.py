"""Logging in and out, and what other origins can do with a logged-in browser."""

from __future__ import annotations

from cluster import Shop, shows
from playwright.sync_api import Page, expect


def test_a_link_works_once_and_leaves_no_secret_behind(tab: Page, shop: Shop) -> None:
    link = shop.cluster.link()
    tab.goto(link)
    expect(tab.get_by_role("heading", name="Overview")).to_be_visible()
    assert "login" not in tab.url
    assert tab.context.cookies() == []
    assert shop.cluster.token not in tab.evaluate("JSON.stringify(localStorage)")
    tab.get_by_role("button", name="Log out").click()
    expect(tab.get_by_role("heading", name="Log in to yr")).to_be_visible()
    tab.goto(link)
    expect(tab.get_by_text("already used or has expired")).to_be_visible()


def test_a_pasted_token_leads_to_the_view_that_was_linked(tab: Page, shop: Shop) -> None:
    tab.goto(shop.cluster.url + "/#/jobs")
    for token, answer in [("wrong", "the token is wrong"), (shop.cluster.token, "nightly")]:
        tab.get_by_label("Or paste a token").fill(token)
        tab.keyboard.press("Enter")
        expect(tab.get_by_text(answer)).to_be_visible()


def test_a_session_that_has_ended_leads_to_the_login(page: Page, shop: Shop) -> None:
    session = {"Authorization": "Bearer " + page.evaluate("localStorage['yr.session']")}
    assert page.request.delete(shop.cluster.url + "/dashboard/session", headers=session).ok
    shows(page, "Your login has expired or was revoked")


def test_a_deployed_application_cannot_act_through_the_browser(page: Page, shop: Shop) -> None:
    cluster = shop.cluster
    assert cluster.ask("GET", "/apps/shop/openapi.json")[0] == 404, "applications are not served at this origin"
    app = page.context.new_page()
    app.goto(f"http://{cluster.endpoints['frontend']}/apps/shop/openapi.json")
    assert app.evaluate("[localStorage.length, document.cookie]") == [0, ""]
    outcomes = app.evaluate(
        """async url => {
            const outcome = request => request.then(answer => answer.type, () => "refused");
            const write = { method: "POST", mode: "no-cors", credentials: "include" };
            await outcome(fetch(url + "/yr/v1/nodes/node-1/cordon", write));
            const body = '{"entrypoint": "true", "submission_id": "x"}';
            await outcome(fetch(url + "/api/jobs/", { ...write, body }));
            return [await outcome(fetch(url + "/actors", { credentials: "include" }))];
        }""",
        cluster.url,
    )
    assert outcomes == ["refused"]
    assert cluster.get("/yr/v1/nodes")["items"][0]["state"] == "ready"
    assert cluster.ask("GET", "/yr/v1/jobs/x")[0] == 404
    with app.expect_console_message(lambda line: "frame-ancestors" in line.text):
        app.evaluate(
            "src => document.body.append(Object.assign(document.createElement('iframe'), { src }))", cluster.url
        )
