import type { MachineChange, MachineSettings } from '../../../../node/api/index.ts'
import { knownAttribute } from '../../../../overlay/attributes/table.ts'
import { attributeFromText } from '../../../../overlay/attributes/text.ts'
import { parseBytes } from '../../../../overlay/classad/suffixes.ts'

type Labels = MachineSettings['labels']
type RequestOf<Operation> = Extract<MachineChange, { operation: Operation; request: unknown }>['request']

export interface LabelRow {
  readonly name: string
  readonly text: string
}

export function labelRows(labels: Labels): LabelRow[] {
  return Object.entries(labels).map(([name, value]) => {
    const text = Array.isArray(value) ? `[${value.map(quoteItem).join(', ')}]` : String(value)
    return { name, text: typeof value === 'string' && labelValue({ name, text }) !== value ? `"${text}"` : text }
  })
}

function quoteItem(item: string): string {
  return item.includes(',') ? `"${item}"` : item
}

/** Reads a value as `roost node label` does. */
export function labelValue({ name, text }: LabelRow): Labels[string] {
  const value = attributeFromText(text.trim())
  if (typeof value === 'object') return [...value]
  const kind = knownAttribute(name.trim())?.kind
  return typeof value !== 'string' && (kind === 'text' || kind === 'version') ? text.trim() : value
}

/** Returns only what was edited, so that changes made elsewhere in the meantime survive. Throws for a bad row. */
export function labelChange(before: Labels, edited: readonly LabelRow[]): RequestOf<'label'> {
  const rows = edited
    .map(({ name, text }) => ({ name: name.trim(), text }))
    .filter(({ name, text }) => name || text.trim())
  const keys = new Set<string>()
  for (const { name, text } of rows) {
    if (name === '') throw new Error(`The value "${text}" needs a name.`)
    if (keys.has(name.toLowerCase())) throw new Error(`The label ${name} appears twice. Remove one of them.`)
    keys.add(name.toLowerCase())
  }
  const original = new Map(labelRows(before).map(({ name, text }) => [name, text]))
  return {
    set: Object.fromEntries(
      rows.filter(({ name, text }) => original.get(name) !== text).map((row) => [row.name, labelValue(row)]),
    ),
    remove: Object.keys(before).filter((name) => !keys.has(name.toLowerCase())),
  }
}

export const LIMITS = [
  { key: 'cores', resource: 'cores', label: 'Cores', isSize: false },
  { key: 'memoryBytes', resource: 'memory', label: 'Memory', isSize: true },
  { key: 'gpus', resource: 'gpus', label: 'GPUs', isSize: false },
  { key: 'diskBytes', resource: 'disk', label: 'Disk', isSize: true },
] as const

/** The text of the fields that have been edited. An empty field removes its limit. */
export type OfferEdits = Partial<Record<(typeof LIMITS)[number]['key'] | 'when', string>> & { exemptsOwner?: boolean }

/** A smaller size is almost certainly a number whose unit was forgotten. */
const SIZE_BYTES_MIN = 1_000_000

export function offerChange(edits: OfferEdits): RequestOf<'offer'> {
  const change: RequestOf<'offer'> = {}
  for (const { key, label, isSize } of LIMITS) {
    const text = edits[key]?.trim()
    if (text !== undefined) change[key] = /^(all)?$/i.test(text) ? null : (isSize ? readSize : readCount)(text, label)
  }
  if (edits.exemptsOwner !== undefined) change.exemptsOwner = edits.exemptsOwner || null
  if (edits.when !== undefined) change.when = /^(always)?$/i.test(edits.when.trim()) ? null : edits.when
  return change
}

function readCount(text: string, label: string): number {
  if (/^\d{1,6}$/.test(text)) return Number(text)
  throw new Error(`${label}: "${text}" is not a whole number. Leave the field empty to lend all.`)
}

function readSize(text: string, label: string): number {
  const bytes = parseBytes(text.replace(/\s+(?=[a-z])/i, ''))
  if (bytes !== undefined && (bytes === 0 || bytes >= SIZE_BYTES_MIN)) return bytes
  throw new Error(
    `${label}: "${text}" is ${bytes === undefined ? 'not a size' : `only ${bytes} bytes`}. Write a size with its unit, such as 4 GiB.`,
  )
}
