// The only place where text becomes markup. html`` returns markup, and escapes every value in it that is not.
class Markup {
  constructor(text) { this.text = text }
}

// Characters that cannot be seen, or that turn the text around, are shown by their number.
export const UNSEEN = /[\0-\x08\x0b-\x1f\x7f-\x9f\xad\u061c\u115f\u1160\u180e\u200b\u200e\u200f\u2028-\u202e\u2060-\u206f\u3164\ufeff\uffa0\ufff9-\ufffb\u{e0000}-\u{e007f}]/gu
const number = c => `‹${c.codePointAt().toString(16).toUpperCase().padStart(2, '0')}›`
export const visible = text => text.replace(UNSEEN, number)

function escape(value) {
  if (value instanceof Markup) return value.text
  if (Array.isArray(value)) return value.map(escape).join('')
  if (value == null || value === false) return ''
  return visible(String(value).replace(/[&<>"']/g, c => `&#${c.charCodeAt()};`))
}

export const html = (texts, ...values) => new Markup(texts.reduce((all, text, i) => all + escape(values[i - 1]) + text))

function morph(old, next) {
  if (old.isEqualNode(next)) return
  if (old.nodeName !== next.nodeName || old.nodeType !== Node.ELEMENT_NODE) return old.replaceWith(next)
  if (old.defaultValue !== next.defaultValue && old !== document.activeElement) old.value = next.defaultValue
  for (const name of old.getAttributeNames()) {
    if (!next.hasAttribute(name) && name !== 'open') old.removeAttribute(name)
  }
  for (const {name, value} of next.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value)
  }
  morphChildren(old, next)
}

function morphChildren(old, next) {
  const had = [...old.childNodes], wanted = [...next.childNodes]
  wanted.forEach((child, i) => had[i] ? morph(had[i], child) : old.append(child))
  had.slice(wanted.length).forEach(child => child.remove())
}

// Changes only what differs, so the focus, a selection and typed text stay.
export function show(element, markup) {
  const template = document.createElement('template')
  template.innerHTML = escape(markup)
  morphChildren(element, template.content)
}
