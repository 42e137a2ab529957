// Builds and updates the page. Strings become text nodes only, so no name can turn into markup.

const svgTags = new Set(["svg", "path", "rect", "title"]);
const present = (value) => value !== false && value !== null && value !== undefined;

/** Creates an element from "tag.class.class", optional attributes and children. */
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split(".");
  const element = svgTags.has(tag) ? document.createElementNS("http://www.w3.org/2000/svg", tag) : document.createElement(tag);
  element.classList.add(...classes);
  if (children[0]?.constructor === Object) {
    for (const [name, value] of Object.entries(children.shift())) {
      if (present(value)) element.setAttribute(name, value);
    }
  }
  element.append(...children.flat(Infinity).filter(present));
  return element;
}

/** Gives `live` the children of `next` in place, so that a refresh keeps focus, selection and scroll positions. */
export function patch(live, next) {
  const wanted = [...next.childNodes];
  while (live.childNodes.length > wanted.length) live.lastChild.remove();
  wanted.forEach((node, i) => {
    const old = live.childNodes[i];
    if (!old) {
      live.append(node);
    } else if (old.nodeName !== node.nodeName || old.dataset?.copy !== node.dataset?.copy) {
      old.replaceWith(node); // a focused Copy button must not come to stand for another command
    } else if (node.nodeType === Node.TEXT_NODE) {
      if (old.data !== node.data) old.data = node.data;
    } else if (!old.isEqualNode(node) && !old.dataset.copy) {
      for (const name of old.getAttributeNames()) if (!node.hasAttribute(name)) old.removeAttribute(name);
      for (const { name, value } of node.attributes) old.setAttribute(name, value);
      patch(old, node);
    }
  });
}
