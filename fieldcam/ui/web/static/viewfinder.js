// Displays what the app sends, and returns the tokens of taps. protocol.py describes the messages.

const PICTURE_RETRY_MS = 1000;
const HEARTBEAT_TIMEOUT_MS = 2000;
const RECONNECT_MS = 500;
const PAIRING_TIMEOUT_MS = 5000;
// The close code for the oldest of too many tabs. If it came back, it would displace the next.
const DISPLACED = 4000;
const OTHER_TABS = ["Paused", "The viewfinder is open in other tabs. Tap here to use this one."];
// A tap this soon after a control changed was meant for the control that it replaced.
const TAP_GUARD_MS = 700;

// A touch this near one of the circle's two handles resizes it. Any other moves it.
const HANDLE_REACH_PX = 28;
const MAX_ROOMY_ROWS = 4;
const MAX_SHORT_LABEL = 24;

const byId = (id) => document.getElementById(id);
const clip = (fraction) => Math.min(Math.max(fraction, 0), 1);
const percent = (fraction) => `${100 * fraction}%`;
let socket = null;
let watchdog = 0;
let attempt = 0;
let circle = null;
let drag = null;

function create(tag, className, ...children) {
  const element = document.createElement(tag);
  element.className = className;
  element.append(...children);
  return element;
}

function setText(id, text) {
  if (byId(id).textContent !== text) byId(id).textContent = text;
}

// Controls

function guard(control) {
  control.setAttribute("aria-disabled", "true");
  clearTimeout(control.guardTimer);
  control.guardTimer = setTimeout(() => control.removeAttribute("aria-disabled"), TAP_GUARD_MS);
}

function send(tap) {
  if (byId("offline").hidden) socket.send(JSON.stringify({ type: "tap", ...tap }));
}

function makeTappable(control, token, locate = () => null) {
  control.disabled = !token;
  control.onclick = null;
  control.classList.toggle("tappable", Boolean(token));
  if (!token) return control;
  const isUnseen = () => control.matches(".look") && byId("photos").querySelector(".loading");
  const isGuarded = () => control.hasAttribute("aria-disabled") || Boolean(isUnseen());
  let wasPressedEarly = false;
  control.onpointerdown = () => (wasPressedEarly = isGuarded());
  control.onclick = (event) => {
    const isIgnored = wasPressedEarly || isGuarded();
    wasPressedEarly = false;
    if (isIgnored) return;
    send({ token, at: locate(event) });
    guard(control);
  };
  guard(control);
  return control;
}

function createButton({ label, token, needs_look }) {
  const button = create("button", needs_look ? "look" : "", label);
  button.classList.toggle("long", label.length > MAX_SHORT_LABEL);
  return makeTappable(button, token);
}

// A step stores nothing, so it needs no guard.
function createStep({ label, token, caption }) {
  if (label === undefined) return create("span", "", caption);
  return Object.assign(create("button", "", label), { onclick: () => send({ token }) });
}

function createPicture({ name, caption }) {
  const image = Object.assign(new Image(), { alt: caption, draggable: false });
  image.onerror = () => {
    const failed = image.src;
    setTimeout(() => {
      if (image.isConnected && image.src === failed) image.src = failed;
    }, PICTURE_RETRY_MS);
  };
  if (name) image.src = `/pictures/${name}`;
  return create("figure", "", create("figcaption", "", caption), image);
}

function locateIn(element, event) {
  const box = element.getBoundingClientRect();
  return [(event.clientX - box.x) / box.width, (event.clientY - box.y) / box.height];
}

function createRow({ number, size, detail, token, pictures, speed, units }) {
  if (units) return create("span", "units", ...units.map((unit) => create("small", "", unit)));
  const label = create("span", "number", number, create("small", speed, speed));
  const figures = create("span", "figures", create("b", "", size), create("small", "", detail));
  const parts = [label, ...pictures.map(createPicture), figures];
  return makeTappable(create("button", pictures.length ? "card" : "size", ...parts), token);
}

// Replace only the children that have changed or moved, so that the others stay tappable.
function showList(id, items, createChild) {
  const parent = byId(id);
  if (parent.children.length !== items.length) parent.replaceChildren();
  items.forEach((item, index) => {
    const key = JSON.stringify(item);
    const previous = parent.children[index];
    if (previous?.key === key) return;
    const child = Object.assign(createChild(item), { key });
    if (previous) previous.replaceWith(child);
    else parent.append(child);
  });
}

// A photo stays visible until the next one has loaded, but takes no taps meanwhile.
function showPhotos(photos) {
  const parent = byId("photos");
  if (parent.children.length !== photos.length) {
    parent.replaceChildren(...photos.map(({ caption }) => createPicture({ caption })));
  }
  parent.classList.toggle("captioned", photos.length > 1 || !(photos[0]?.token || circle));
  photos.forEach(({ name, caption, token }, index) => {
    const [label, image] = parent.children[index].children;
    label.textContent = image.alt = caption;
    if (image.key === name + token) return;
    image.key = name + token;
    image.onload = () => {
      image.classList.remove("loading");
      document.querySelectorAll(".look").forEach(guard);
      makeTappable(image, token, (event) => locateIn(image, event).map(clip));
    };
    if (image.src.endsWith(`/${name}`) && image.complete && image.naturalWidth) {
      return image.onload();
    }
    makeTappable(image, "");
    image.classList.add("loading");
    if (name) image.src = `/pictures/${name}`;
    else image.removeAttribute("src");
  });
}

// The circle

function drawCircle() {
  byId("circle").hidden = !circle;
  if (!circle) return;
  const width = percent(2 * circle.radius);
  const style = { left: percent(circle.x), top: percent(circle.y), width, height: width };
  Object.assign(byId("circle").style, style);
}

// A second finger is ignored, and cancels the drag, because the first was a part of a pinch.
function startDrag(event) {
  if (drag && !event.isPrimary) {
    circle = drag.start;
    drag = null;
    drawCircle();
  }
  if (!circle || !event.isPrimary) return;
  const isOnHandle = [...byId("circle").children].some((handle) => {
    const box = handle.getBoundingClientRect();
    const [x, y] = [box.x + box.width / 2, box.y + box.height / 2];
    return Math.hypot(event.clientX - x, event.clientY - y) < HANDLE_REACH_PX;
  });
  drag = { from: locateIn(byId("stage"), event), start: circle, isOnHandle };
  byId("stage").setPointerCapture(event.pointerId);
}

// The circle follows the finger's movement and not its place, so the finger need not cover it.
function continueDrag(event) {
  if (!drag) return;
  const { from, start, isOnHandle } = drag;
  const to = locateIn(byId("stage"), event);
  const measure = ([x, y]) => Math.hypot(x - start.x, y - start.y);
  circle = isOnHandle
    ? { ...start, radius: clip(start.radius + measure(to) - measure(from)) }
    : { ...start, x: clip(start.x + to[0] - from[0]), y: clip(start.y + to[1] - from[1]) };
  drawCircle();
}

function endDrag() {
  if (drag && circle !== drag.start) {
    send({ token: circle.token, at: [circle.x, circle.y], radius: circle.radius });
  }
  drag = null;
}

// The content

function showGauge(gauge) {
  byId("gauge").hidden = !gauge;
  if (!gauge) return;
  byId("working-range").style.left = percent(gauge.near);
  byId("working-range").style.width = percent(gauge.far - gauge.near);
  byId("needle").style.left = percent(gauge.position);
  setText("distance", gauge.label);
}

function showDirections(map) {
  byId("directions").hidden = !map;
  if (!map) return;
  const createDot = (kind, [x, y]) => {
    const dot = create("i", kind);
    Object.assign(dot.style, { left: percent(x), top: percent(y) });
    return dot;
  };
  const oval = createDot("oval", [0.5, 0.5]);
  oval.style.width = oval.style.height = percent(map.oval);
  const dots = map.views.map((view) => createDot("view", view));
  if (map.wanted) dots.push(createDot("wanted", map.wanted));
  byId("directions").replaceChildren(oval, ...dots, createDot("camera", map.camera));
}

function showContent(content) {
  if (byId("headline").textContent !== content.headline) document.querySelector("main").scroll(0, 0);
  for (const id of ["place", "progress", "headline", "tally", "sentence", "message"]) {
    setText(id, content[id]);
  }
  byId("band").style.background = content.color;
  byId("message").classList.toggle("error", content.is_error);
  byId("live").hidden = !content.is_live;
  document.body.classList.toggle("aiming", content.is_live);
  document.body.classList.toggle("checking", content.photos.length > 0);
  document.body.classList.toggle("comparing", content.photos.length > 1);
  if (!content.circle) drag = null;
  if (!drag) circle = content.circle;
  drawCircle();
  showGauge(content.gauge);
  showDirections(content.directions);
  const legend = content.units.length ? [{ units: content.units }] : [];
  showList("rows", [...content.rows, ...legend], createRow);
  byId("rows").classList.toggle("crowded", content.rows.length > MAX_ROOMY_ROWS);
  showPhotos(content.photos);
  const [back, forth] = content.steps?.buttons ?? [];
  showList("steps", back ? [back, { caption: content.steps.caption }, forth] : [], createStep);
  showList("choices", content.choices, createButton);
  showList("other-buttons", content.other_buttons, createButton);
  showList("main-buttons", content.main_buttons, createButton);
}

async function showFrame(jpeg) {
  const bitmap = await createImageBitmap(jpeg);
  const canvas = Object.assign(byId("frame"), { width: bitmap.width, height: bitmap.height });
  canvas.getContext("2d").drawImage(bitmap, 0, 0);
  bitmap.close();
}

// The connection

function restartWatchdog() {
  clearTimeout(watchdog);
  watchdog = setTimeout(reconnect, HEARTBEAT_TIMEOUT_MS);
}

async function readReason(response) {
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  return page.getElementById("reason")?.textContent ?? "";
}

// Only a visible page uses the link up. A preview that fetches or prerenders it does not.
async function pair() {
  try {
    const signal = AbortSignal.timeout(PAIRING_TIMEOUT_MS);
    const response = await fetch(location.pathname, { method: "POST", signal });
    if (response.ok) history.replaceState(null, "", "/");
    else return waitForTap("Not paired", await readReason(response));
  } catch {
    return reconnect();
  }
  disconnect();
  connect();
}

async function connect() {
  if (document.hidden || document.prerendering) return;
  if (location.pathname !== "/") return pair();
  const ownAttempt = attempt;
  const refusal = await readRefusal();
  if (ownAttempt !== attempt) return;
  if (refusal === null) return reconnect();
  if (refusal) return waitForTap("Not paired", refusal);
  const current = new WebSocket(`ws://${location.host}/ws`);
  let drawing = Promise.resolve();
  current.onmessage = ({ data }) => {
    if (data instanceof Blob) {
      drawing = drawing.then(() => showFrame(data)).catch(console.error);
      return;
    }
    showContent(JSON.parse(data));
    byId("offline").hidden = true;
    restartWatchdog();
    drawing.then(() => current.send(JSON.stringify({ type: "ack" })));
  };
  current.onopen = restartWatchdog;
  current.onclose = ({ code }) => (code === DISPLACED ? waitForTap(...OTHER_TABS) : reconnect());
  socket = current;
  restartWatchdog();
}

function disconnect() {
  attempt += 1;
  byId("offline").hidden = false;
  // Controls that come back are guarded again, and pictures that were cut off load again.
  for (const list of document.querySelectorAll("#rows, #photos, #steps, #choices, footer div")) {
    list.replaceChildren();
  }
  if (socket) {
    socket.onopen = socket.onmessage = socket.onclose = null;
    socket.close();
  }
  clearTimeout(watchdog);
}

function reconnect() {
  waitForTap("No connection", "");
  watchdog = setTimeout(connect, RECONNECT_MS);
}

function waitForTap(problem, reason) {
  disconnect();
  setText("problem", problem);
  setText("reason", reason);
}

// Return why the app refuses this browser, "" if it does not, or null if it cannot be reached.
// A WebSocket does not reveal why it was refused, and Firefox delays one after failed attempts.
async function readRefusal() {
  try {
    const response = await fetch("/", { signal: AbortSignal.timeout(HEARTBEAT_TIMEOUT_MS) });
    return response.ok ? "" : (await readReason(response)) || null;
  } catch {
    return null;
  }
}

function start() {
  waitForTap("No connection", "");
  // Timers stand still while a phone is locked, so the content may be old when it wakes.
  for (const change of ["visibilitychange", "prerenderingchange"]) {
    document.addEventListener(change, reconnect);
  }
  byId("offline").onclick = reconnect;
  Object.assign(byId("stage"), {
    onpointerdown: startDrag,
    onpointermove: continueDrag,
    onpointerup: endDrag,
    onpointercancel: endDrag,
  });
  connect();
}

// In an older browser, the page keeps its first text, which names the versions that it needs.
if (AbortSignal.timeout && CSS.supports("width", "1cqw")) start();
