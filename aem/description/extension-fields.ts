import { parseDocument } from 'yaml'
import type { Draft, Fields, Origin } from './draft.ts'
import { keepTypedText } from './typed-text.ts'

/** The namespace of roost's own element in JSDL, and its attribute in JDL. */
export const BEYOND_NAMESPACE = 'urn:roost:job'
export const BEYOND_ATTRIBUTE = 'RoostFields'

/**
 * Fields of a job that another format has no words for stand there as JSON, in an element or attribute that is roost's own and that other
 * systems skip.
 */
export function readBeyond(text: string, draft: Draft, origin: Origin): void {
  const fields = parsed(text)
  if (typeof fields !== 'object' || fields === null || Array.isArray(fields))
    throw draft.fault(origin, 'fields of a job file are expected here, as JSON')
  draft.merge(fields as Fields, (path) => ({ ...origin, name: [origin.name, ...path].join('.') }))
}

function parsed(text: string): unknown {
  try {
    return keepTypedText(JSON.parse(text), parseDocument(text))
  } catch {
    return undefined
  }
}
