import type { Attributes } from '../../../overlay/index.ts'

/** The attribute that marks a node with the job plugin. Its value is a constant, which users' expressions may compare. */
export const JOB_PLUGIN_ATTRIBUTES = { JobFormat: 7 } as const

/** Returns whether a node is known to have the job plugin. The plugin may still be starting. */
export function hasJobPlugin(attributes: Attributes | undefined): boolean {
  return attributes?.['JobFormat'] !== undefined
}
