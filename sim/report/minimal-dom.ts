/**
 * The minimal DOM that the plotting library needs to write SVG without a browser: elements with attributes, styles and
 * children, and HTML serialisation. It has no queries and no events.
 */
export class MinimalDocument {
  readonly documentElement = new MinimalElement(this, 'html', HTML)

  createElement(name: string): MinimalElement {
    return new MinimalElement(this, name, HTML)
  }

  createElementNS(namespace: string, name: string): MinimalElement {
    return new MinimalElement(this, name, namespace)
  }

  createTextNode(text: string): MinimalText {
    return new MinimalText(this, text)
  }
}

const HTML = 'http://www.w3.org/1999/xhtml'

type MinimalNode = MinimalElement | MinimalText

class MinimalText {
  readonly nodeType = 3
  readonly ownerDocument: MinimalDocument
  parentNode: MinimalElement | undefined
  textContent: string

  constructor(ownerDocument: MinimalDocument, text: string) {
    this.ownerDocument = ownerDocument
    this.textContent = text
  }

  toString(): string {
    // The content of a style element is raw text and must not be escaped.
    return this.parentNode?.tagName === 'style' ? this.textContent : escapeHtml(this.textContent)
  }
}

class MinimalElement {
  readonly nodeType = 1
  readonly ownerDocument: MinimalDocument
  readonly tagName: string
  readonly namespaceURI: string
  readonly style: object
  readonly childNodes: MinimalNode[] = []
  parentNode: MinimalElement | undefined
  readonly #attributes = new Map<string, string>()
  readonly #styles = new Map<string, string>()

  constructor(ownerDocument: MinimalDocument, name: string, namespace: string) {
    this.ownerDocument = ownerDocument
    this.tagName = name
    this.namespaceURI = namespace
    this.style = styleOf(this.#styles)
  }

  get firstChild(): MinimalNode | null {
    return this.childNodes[0] ?? null
  }

  get lastChild(): MinimalNode | null {
    return this.childNodes.at(-1) ?? null
  }

  get children(): MinimalElement[] {
    return this.childNodes.filter((child) => child instanceof MinimalElement)
  }

  get textContent(): string {
    return this.childNodes.map((child) => child.textContent).join('')
  }
  set textContent(text: string) {
    this.childNodes.length = 0
    if (text !== '') this.append(text)
  }

  setAttribute(name: string, value: unknown): void {
    this.#attributes.set(name, String(value))
  }

  setAttributeNS(_namespace: string | null, name: string, value: unknown): void {
    this.setAttribute(name, value)
  }

  getAttribute(name: string): string | null {
    return this.#attributes.get(name) ?? null
  }

  hasAttribute(name: string): boolean {
    return this.#attributes.has(name)
  }

  removeAttribute(name: string): void {
    this.#attributes.delete(name)
  }

  hasChildNodes(): boolean {
    return this.childNodes.length > 0
  }

  append(...nodes: (MinimalNode | string)[]): void {
    for (const node of nodes)
      this.appendChild(typeof node === 'string' ? new MinimalText(this.ownerDocument, node) : node)
  }

  appendChild(node: MinimalNode): MinimalNode {
    return this.insertBefore(node, null)
  }

  insertBefore(node: MinimalNode, before: MinimalNode | null): MinimalNode {
    node.parentNode?.removeChild(node)
    node.parentNode = this
    const place = before === null ? this.childNodes.length : this.childNodes.indexOf(before)
    this.childNodes.splice(place, 0, node)
    return node
  }

  removeChild(node: MinimalNode): MinimalNode {
    const place = this.childNodes.indexOf(node)
    if (place >= 0) this.childNodes.splice(place, 1)
    node.parentNode = undefined
    return node
  }

  remove(): void {
    this.parentNode?.removeChild(this)
  }

  querySelector(): null {
    return null
  }

  querySelectorAll(): MinimalElement[] {
    return []
  }

  toString(): string {
    const styles = [...this.#styles].map(([name, value]) => `${name}: ${value}`).join('; ')
    const attributes = [...this.#attributes, ...(styles === '' ? [] : [['style', styles] as const])]
    const opening = attributes.map(([name, value]) => ` ${name}="${escapeHtml(value)}"`).join('')
    return `<${this.tagName}${opening}>${this.childNodes.join('')}</${this.tagName}>`
  }
}

/** Returns a style object that supports both `style.maxWidth = ...` and `style.setProperty('max-width', ...)`. */
function styleOf(styles: Map<string, string>): object {
  const methods = {
    setProperty: (name: string, value: unknown) => void styles.set(name, String(value)),
    removeProperty: (name: string) => void styles.delete(name),
  }
  return new Proxy(methods, {
    set(_, name, value) {
      const hyphened = String(name).replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)
      styles.set(hyphened, String(value))
      return true
    },
  })
}

/** Escapes text for HTML content and quoted attributes. */
export function escapeHtml(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;').replaceAll('"', '&quot;')
}
