import { nearest } from '../../../overlay/index.ts'
import { BEYOND_NAMESPACE } from '../extension-fields.ts'
import type { Draft } from '../draft.ts'
import type { Element } from './xml.ts'

export const JSDL = 'http://schemas.ggf.org/jsdl/2005/11/jsdl'
export const POSIX = 'http://schemas.ggf.org/jsdl/2005/11/jsdl-posix'
export const HPC = 'http://schemas.ggf.org/jsdl/2006/07/jsdl-hpcpa'
export const SPMD = 'http://schemas.ogf.org/jsdl/2007/02/jsdl-spmd'
export const SWEEP = 'http://schemas.ogf.org/jsdl/2009/03/sweep'

type Read = (element: Element) => void

/**
 * Reads the children of an element by their names. One of JSDL's own namespaces that has no reader is a mistake; one of another is an extension,
 * as the schema allows them everywhere, and it is told that nothing reads it.
 */
export function readChildren(element: Element, draft: Draft, readers: Readonly<Record<string, Read>>): void {
  const seen = new Set<string>()
  for (const child of element.children) {
    const isOurs = [JSDL, POSIX, HPC, SPMD, SWEEP, BEYOND_NAMESPACE].includes(child.namespace)
    if (isOurs && seen.has(child.name) && !REPEATED.includes(child.name))
      throw draft.fault(child.origin, `\`${element.name}\` has this element once`)
    seen.add(child.name)
    if (isOurs && Object.hasOwn(readers, child.name)) readers[child.name]!(child)
    else if (!isOurs) draft.note(child.origin, 'nothing here reads this extension')
    else {
      const guess = nearest(child.name, Object.keys(readers))
      throw draft.fault(child.origin, `\`${element.name}\` has no such element`, {
        hint: `${guess === undefined ? 'known here are' : `did you mean \`${guess}\`? Known here are`} ${Object.keys(readers).join(', ')}`,
      })
    }
  }
}

/** Elements that may stand beside others of their name. */
const REPEATED = ['Argument', 'DataStaging', 'Environment', 'FileSystem', 'JobAnnotation', 'JobProject', 'Sweep']

/** For elements that people read, and nothing else. */
export const IS_PROSE: Read = () => {}

export function child(element: Element, name: string): Element | undefined {
  return element.children.find((one) => one.name === name)
}

export function isTrue(element: Element, draft: Draft): boolean {
  const text = element.text.trim()
  if (!['true', 'false', '1', '0'].includes(text))
    throw draft.fault(element.origin, '`true` or `false` is expected here')
  return text === 'true' || text === '1'
}

export function countIn(element: Element, draft: Draft): number {
  const text = element.text.trim()
  if (!/^\+?\d{1,15}$/.test(text)) throw draft.fault(element.origin, 'a whole number is expected here')
  return Number(text)
}
