// The value of this script is a list of what is wrong with the open page for people, in its present width and colours. It also opens
// one of each kind of menu and dialog, and leaves the page as it was.
(() => {
  const faults = new Set();
  const all = (selector, part = document) => [...part.querySelectorAll(selector)];
  const name = (e) => `<${e.localName} class="${e.getAttribute("class") ?? ""}"> ${(e.textContent.trim().replace(/\s+/g, " ") || e.getAttribute("name") || "").slice(0, 40)}`;
  const fault = (what, e) => faults.add(what + ": " + name(e));
  const shown = (e) => e.checkVisibility({ visibilityProperty: true }) && !e.closest(".quiet, .skip");

  // Colours are red, green, blue and opacity, each from 0 to 1.
  const color = (text) => {
    const [r, g, b, a = 1] = text.match(/[\d.]+/g)?.map(Number) ?? [0, 0, 0, 0];
    return text.startsWith("rgb") ? [r / 255, g / 255, b / 255, a] : [r, g, b, a];
  };
  const over = (top, below) => [0, 1, 2].map((i) => top[i] * top[3] + below[i] * (1 - top[3])).concat(1);
  const luminance = (c) => {
    const [r, g, b] = c.map((v) => (v <= 0.04045 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4));
    return 0.2126 * r + 0.7152 * g + 0.0722 * b;
  };
  const background = (e) => {
    if (!e) return [1, 1, 1, 1];
    const own = color(getComputedStyle(e).backgroundColor);
    return own[3] === 1 ? own : over(own, background(e.parentElement));
  };
  const fill = (style) => {
    const [r, g, b, a] = color(style.fill);
    return [r, g, b, a * style.fillOpacity];
  };
  // In a picture, text lies on the shapes that come before it.
  const ground = (text) => {
    const box = text.getBoundingClientRect(), middle = new DOMPoint(box.x + box.width / 2, box.y + box.height / 2);
    const below = (shape) => shown(shape) && shape.compareDocumentPosition(text) & Node.DOCUMENT_POSITION_FOLLOWING &&
      shape.isPointInFill(middle.matrixTransform(shape.getScreenCTM().inverse()));
    return all("rect, circle, ellipse, polygon, path", text.ownerSVGElement).filter(below).reduce((sum, shape) => {
      const style = getComputedStyle(shape), own = fill(style);
      return over(own.with(3, own[3] * style.opacity), sum);
    }, background(text));
  };
  const opacity = (e) => (e ? getComputedStyle(e).opacity * opacity(e.parentElement) : 1);

  // WCAG 2 asks for a contrast of 4.5 at level AA, and for 3 in large text.
  function checkContrast(e, pseudo) {
    const style = getComputedStyle(e, pseudo), drawn = e instanceof SVGElement;
    const paper = drawn ? ground(e) : background(e), ink = drawn ? fill(style) : color(style.color);
    const [low, high] = [over(ink.with(3, ink[3] * opacity(e)), paper), paper].map(luminance).sort((a, b) => a - b);
    const contrast = (high + 0.05) / (low + 0.05), size = parseFloat(style.fontSize);
    if (contrast < (size >= 24 || (size >= 18.66 && style.fontWeight >= 700) ? 3 : 4.5)) fault(`contrast ${contrast.toFixed(1)}${pseudo ?? ""}`, e);
  }

  // cut says that something around an element scrolls, or cuts it short.
  const cut = (e) => Boolean(e = e.parentElement) && !e.matches("dialog") && (getComputedStyle(e).overflowX !== "visible" || cut(e));
  function checkWidth(e) {
    const box = e.getBoundingClientRect();
    const frame = e.matches("dialog, .menu > div") ? null : e.parentElement.closest("dialog, .menu > div, table, .card, .empty, .facts");
    const room = frame?.getBoundingClientRect() ?? { left: 0, right: document.documentElement.clientWidth };
    if (box.width && (box.left < room.left - 1 || box.right > room.right + 1) && !cut(e)) fault(`sticks out of ${frame?.localName ?? "the window"}`, e);
  }

  function checkLooks(part) {
    for (const e of [part, ...all("*", part)].filter(shown)) {
      if (e.matches("input:not([type=checkbox], [type=radio]), select, textarea") || [...e.childNodes].some((n) => n.nodeType === Node.TEXT_NODE && n.data.trim())) checkContrast(e);
      if (e.placeholder) checkContrast(e, "::placeholder");
      if (e.dataset.label) checkContrast(e, "::before");
      if (e !== document.body) checkWidth(e);
    }
    if (part.matches("dialog") && part.scrollWidth > part.clientWidth) fault("scrolls sideways", part);
    if (document.documentElement.scrollWidth > document.documentElement.clientWidth) fault("the page is wider than the window", part);
  }

  function checkMarkup() {
    for (const e of all("input:not([type=hidden], [hidden]), select, textarea, meter, progress")) {
      if (!e.labels.length && !e.ariaLabel) fault("no label", e);
    }
    for (const e of all("button, a, summary, svg[role=img]")) {
      if (!e.textContent.trim() && !e.ariaLabel && !e.ariaLabelledByElements?.length) fault("no name", e);
    }
    for (const e of all("dialog")) {
      if (!e.ariaLabel) fault("no name", e);
      if (!document.querySelector(`[popovertarget="${e.id}"]:not([popovertargetaction=hide])`)) fault("no button opens it", e);
    }
    for (const e of all("[popovertarget]").filter((e) => !e.popoverTargetElement)) fault("its dialog is missing", e);
    for (const e of all("use").filter((e) => !document.querySelector(e.getAttribute("href")))) faults.add("no such icon: " + e.getAttribute("href"));
    for (const e of all("td details:not(.menu, dialog *)")) fault("unfolds in a cell", e);
    for (const e of all("a[href], button, input, select, textarea, summary").filter((e) => e.tabIndex !== 0)) fault("out of the order of the Tab key", e);
    const ids = all("[id]").map((e) => e.id);
    for (const id of ids.filter((id, i) => ids.indexOf(id) !== i)) faults.add("not the only one with its id: " + id);
    if (all("h1").length !== 1) faults.add("not one main heading");
    if (innerWidth >= 1280 && document.querySelector(".bar").offsetHeight > 64) faults.add("the menu takes more than one line");
  }

  // Rows of a table have the same menus and dialogs: the one with the most text stands for all.
  const oneOfEach = (elements, kind) => new Map(elements.sort((a, b) => a.textContent.length - b.textContent.length).map((e) => [kind(e), e])).values();

  checkMarkup();
  checkLooks(document.body);
  for (const details of oneOfEach(all("details:not([open])").filter(shown), (e) => e.className + e.textContent.trim().slice(0, 8))) {
    details.open = true;
    checkLooks(details);
    details.open = false;
  }
  for (const dialog of oneOfEach(all("dialog[popover]:not([open], :popover-open)"), (e) => e.id.replace(/\d+/g, ""))) {
    dialog.showPopover();
    checkLooks(dialog);
    dialog.hidePopover();
  }
  return [...faults].slice(0, 10);
})()
