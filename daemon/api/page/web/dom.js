// Builds elements and updates the document. Strings only ever become text nodes or attribute values.

const SVG = "http://www.w3.org/2000/svg";

// An attribute or a child that is null, undefined or false is left out. "on…" sets an event handler.
function fill(element, attributes, children) {
  element.handlers = {};
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) element[name] = element.handlers[name] = value;
    else if (value != null && value !== false) element.setAttribute(name, value === true ? "" : value);
  }
  element.append(...children.flat(Infinity).filter(child => child != null && child !== false));
  return element;
}

export const h = (tag, attributes = {}, ...children) => fill(document.createElement(tag), attributes, children);
export const svg = (tag, attributes = {}, ...children) => fill(document.createElementNS(SVG, tag), attributes, children);

const identity = node => `${node.nodeName} ${node.dataset?.key ?? ""}`;

function updateNode(node, wanted) {
  if (node.nodeType === Node.TEXT_NODE) {
    if (node.data !== wanted.data) node.data = wanted.data;
    return;
  }
  for (const name of node.getAttributeNames()) {
    if (!wanted.hasAttribute(name)) node.removeAttribute(name);
  }
  for (const { name, value } of wanted.attributes) {
    if (node.getAttribute(name) !== value) node.setAttribute(name, value);
  }
  for (const name in { ...node.handlers, ...wanted.handlers }) node[name] = wanted.handlers[name] ?? null;
  node.handlers = wanted.handlers;
  if (!("drawnLater" in node.dataset)) update(node, [...wanted.childNodes]);
}

// Makes the children of parent look like wanted. Elements that stay keep their focus, selection and input.
// Siblings of one tag are told apart by data-key, or else by their order.
export function update(parent, wanted) {
  const present = new Map();
  for (const node of parent.childNodes) {
    if (!present.has(identity(node))) present.set(identity(node), []);
    present.get(identity(node)).push(node);
  }
  const nodes = wanted.flat(Infinity).filter(Boolean).map(node => {
    const kept = present.get(identity(node))?.shift();
    if (kept) updateNode(kept, node);
    return kept ?? node;
  });
  for (const node of [...present.values()].flat()) node.remove();
  nodes.forEach((node, i) => {
    if (parent.childNodes[i] !== node) parent.insertBefore(node, parent.childNodes[i] ?? null);
  });
}

// Asks main.js to draw the page again, after a change that did not come from the daemon.
export const redraw = () => dispatchEvent(new Event("redraw"));
