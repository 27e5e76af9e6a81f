import { parseDocument } from 'yaml'
import type { Draft, Fields, Origin } from './draft.ts'
import { keepTypedText } from './typed-text.ts'

/** The namespace of roost's extension element in JSDL. JDL uses the attribute below. */
export const EXTENSION_NAMESPACE = 'urn:roost:job'
export const EXTENSION_ATTRIBUTE = 'RoostFields'

/**
 * Reads native fields that JSDL or JDL cannot express. They are stored as JSON in an extension element or attribute,
 * which other systems ignore.
 */
export function readExtensionFields(text: string, draft: Draft, origin: Origin): void {
  const fields = parsed(text)
  if (typeof fields !== 'object' || fields === null || Array.isArray(fields))
    throw draft.fault(origin, 'expected a JSON object of job fields')
  draft.merge(fields as Fields, (path) => ({ ...origin, name: [origin.name, ...path].join('.') }))
}

function parsed(text: string): unknown {
  try {
    return keepTypedText(JSON.parse(text), parseDocument(text))
  } catch {
    return undefined
  }
}
