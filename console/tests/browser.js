// Headless Chromium, and a user who finds things by their roles and names.
import { existsSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import { chromium } from "playwright-core";
import { HANG_MS, until } from "./server.js";

export function launch() {
  const executablePath =
    process.env.CHROMIUM ??
    process.env.PATH.split(":")
      .map((folder) => `${folder}/chromium`)
      .find(existsSync);
  if (!executablePath)
    throw new Error("chromium is not on PATH: run tools/install all, or set CHROMIUM");
  const offline = "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1";
  return chromium.launch({
    executablePath,
    timeout: HANG_MS,
    args: ["--disable-gpu", "--disable-quic", "--no-proxy-server", offline],
  });
}

export class User {
  /** What no page may ever do. */
  faults = [];

  static async open(browser, url, options = {}) {
    const user = new User();
    const page = await browser.newPage({ timezoneId: "Asia/Kolkata", locale: "en-GB", ...options });
    Object.assign(user, { page, url });
    page.setDefaultTimeout(HANG_MS);
    page.on("pageerror", (error) => user.faults.push(error.stack));
    page.on(
      "dialog",
      (dialog) => (user.faults.push(`a script ran: ${dialog.message()}`), dialog.dismiss()),
    );
    page.on(
      "console",
      (line) =>
        /Content Security Policy|Trusted/.test(line.text()) && user.faults.push(line.text()),
    );
    page.on(
      "request",
      (request) => request.url().includes(url) || user.faults.push(`a request to ${request.url()}`),
    );
    return user;
  }

  visit = (view, parameters = {}) =>
    this.page.goto(`${this.url}/#/${view}?${new URLSearchParams(parameters)}`);
  the = (role, name) => this.page.getByRole(role, { name, exact: true });
  follow = (name) => this.the("link", name).first().click();
  press = (name) => this.the("button", name).last().click(); // a dialog's buttons come last
  fill = (label, text) =>
    this.page
      .getByLabel(label, { exact: true })
      .and(this.page.locator("input, textarea"))
      .fill(text);
  choose = (label, option) => this.the("combobox", label).selectOption(option);
  sees = (text) => this.page.getByText(text).filter({ visible: true }).first().waitFor();
  seesNo = (text) => this.page.getByText(text).first().waitFor({ state: "hidden" });

  async select(...rows) {
    for (const row of rows) await this.the("checkbox", `Select ${row}`).check();
  }

  /** Presses a dialog's button and waits until the dialog is gone. */
  async confirm(name) {
    await this.press(name);
    await this.page.locator("dialog").waitFor({ state: "detached" });
  }

  async signIn(name, password) {
    await this.press("Sign in");
    await this.fill("User", name);
    await this.fill("Password", password);
    await this.confirm("Sign in");
  }

  /** `wanted`: the texts of all elements found, or a pattern for them, joined by "|". */
  async reads(locator, wanted) {
    let texts;
    await until(
      async () => {
        texts = (await locator.allTextContents()).map((text) => text.trim());
        return wanted instanceof RegExp
          ? wanted.test(texts.join("|"))
          : isDeepStrictEqual(texts, wanted);
      },
      () => `${JSON.stringify(texts)} is not ${wanted}`,
    );
  }

  seesValue = (text, label = "Value") =>
    this.reads(this.the("group", label), text instanceof RegExp ? text : [text]);
  seesColumn = (table, texts, column = 1) =>
    this.reads(this.the("table", table).locator(`td:nth-child(${column})`), texts);
  seesFact = (name, text) =>
    this.reads(
      this.page.locator(`dt:text-is("${name}") + dd`),
      text instanceof RegExp ? text : [text],
    );

  /** Types the time in the browser's zone. */
  fillTime = (label, ms) =>
    this.fill(label, new Date(ms + 5.5 * 3600e3).toISOString().slice(0, 19).replace(/:00$/, ""));
}
