import { nearest } from '../../../overlay/index.ts'
import { EXTENSION_NAMESPACE } from '../extension-fields.ts'
import type { Draft } from '../draft.ts'
import type { Element } from './xml.ts'

export const JSDL = 'http://schemas.ggf.org/jsdl/2005/11/jsdl'
export const POSIX = 'http://schemas.ggf.org/jsdl/2005/11/jsdl-posix'
export const HPC = 'http://schemas.ggf.org/jsdl/2006/07/jsdl-hpcpa'
export const SPMD = 'http://schemas.ogf.org/jsdl/2007/02/jsdl-spmd'
export const GRIDSAM_MPI = 'urn:gridsam:mpi'
export const SWEEP = 'http://schemas.ogf.org/jsdl/2009/03/sweep'

type Read = (element: Element) => void

/**
 * Passes each child to the reader for its name. An unknown element in a JSDL namespace is an error. Elements in other
 * namespaces are extensions, which the schema allows anywhere; they are ignored with a warning.
 */
export function readChildren(element: Element, draft: Draft, readers: Readonly<Record<string, Read>>): void {
  const seen = new Set<string>()
  for (const child of element.children) {
    const isOurs = [JSDL, POSIX, HPC, SPMD, GRIDSAM_MPI, SWEEP, EXTENSION_NAMESPACE].includes(child.namespace)
    if (isOurs && seen.has(child.name) && !REPEATED.includes(child.name))
      throw draft.fault(child.origin, `this element may appear only once in \`${element.name}\``)
    seen.add(child.name)
    if (isOurs && Object.hasOwn(readers, child.name)) readers[child.name]!(child)
    else if (!isOurs) draft.note(child.origin, 'unknown extension, ignored')
    else {
      const guess = nearest(child.name, Object.keys(readers))
      throw draft.fault(child.origin, `unknown element in \`${element.name}\``, {
        hint: `${guess === undefined ? 'valid elements are' : `did you mean \`${guess}\`? Valid elements are`} ${Object.keys(readers).join(', ')}`,
      })
    }
  }
}

/** Elements that may appear more than once. */
const REPEATED = ['Argument', 'DataStaging', 'Environment', 'FileSystem', 'JobAnnotation', 'JobProject', 'Sweep']

/** A reader for elements that are only documentation or are read elsewhere. */
export const IGNORE: Read = () => {}

export function child(element: Element, name: string): Element | undefined {
  return element.children.find((one) => one.name === name)
}

export function isTrue(element: Element, draft: Draft): boolean {
  const text = element.text.trim()
  if (!['true', 'false', '1', '0'].includes(text)) throw draft.fault(element.origin, 'expected `true` or `false`')
  return text === 'true' || text === '1'
}

/** Reads a boolean attribute, which defaults to false. Ignores the case of its name, on which implementations differ. */
export function hasFlag(element: Element, name: string, draft: Draft): boolean {
  const [, text] = Object.entries(element.attributes).find(([key]) => key.toLowerCase() === name.toLowerCase()) ?? []
  return text !== undefined && isTrue({ ...element, text, origin: { ...element.origin, name } }, draft)
}

export function countIn(element: Element, draft: Draft): number {
  const text = element.text.trim()
  if (!/^\+?\d{1,15}$/.test(text)) throw draft.fault(element.origin, 'expected a whole number')
  return Number(text)
}
