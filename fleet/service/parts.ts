import type { Part } from './part.ts'

/** Each part's interface to the others. */
export interface RunningParts {}

export const PARTS: { readonly [Name in keyof RunningParts]: Part<RunningParts[Name]> } = {}
