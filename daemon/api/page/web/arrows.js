// Draws replication as arrows between the nodes of a topology, wherever the browser has placed them.

import { svg, update } from "./dom.js";

const BEND = 8;
const HEAD = 9;
const LANE = 7; // between arrows that leave the same node

// Straight across, or down from the source and then across, or around the left of both nodes.
function route(from, to, lane) {
  const y = to.top + to.height / 2;
  const end = `H${to.left - HEAD}`;
  if (from.right < to.left && y > from.top && y < from.bottom) return `M${from.right} ${y}${end}`;
  const down = y > from.top ? 1 : -1;
  const turn = x => `V${y - down * BEND}Q${x} ${y} ${x + BEND} ${y}${end}`;
  const x = from.left + 16 + lane * LANE;
  if (x + BEND + HEAD < to.left) return `M${x} ${down > 0 ? from.bottom : from.top}${turn(x)}`;
  const side = Math.min(from.left, to.left) - BEND - HEAD;
  return `M${from.left} ${from.bottom - 12}H${side}${turn(side)}`;
}

export function drawArrows(picture) {
  const origin = picture.getBoundingClientRect();
  const boxOf = node => {
    const { x, y, width, height } = node.getBoundingClientRect();
    return new DOMRect(x - origin.x, y - origin.y, width, height);
  };
  const nodes = [...picture.querySelectorAll(".node")];
  const links = nodes
    .map(to => ({ to, from: nodes.find(node => node.dataset.node === to.dataset.from) }))
    .filter(link => link.from);
  // The arrow to the lowest node takes the leftmost lane, so that none cross. The rest share the third lane.
  update(picture.querySelector(".arrows"), links.reverse().map(({ from, to }, i) => {
    const target = boxOf(to);
    return svg("g", { class: to.dataset.kind },
      svg("path", { class: "line", d: route(boxOf(from), target, Math.min(i, 2)) }),
      svg("path", { class: "head", d: `M${target.left - 1} ${target.top + target.height / 2}l-${HEAD} -5v10z` }));
  }));
}
