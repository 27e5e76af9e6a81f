import { usageRecord, type UsageRecord } from '../protocol/index.ts'

/** Encodes a record as one line of JSON. The signature is included as base64, so that the recipient can verify it. */
export function recordToJson(record: UsageRecord): string {
  return JSON.stringify({ ...record, signature: Buffer.from(record.signature).toString('base64') })
}

/** Parses a line written by `recordToJson`. Throws `MESSAGE_MALFORMED` if the JSON is not a usage record. */
export function recordFromJson(line: string): UsageRecord {
  const { signature, ...fields } = JSON.parse(line) as { readonly signature: unknown }
  return usageRecord({ ...fields, signature: new Uint8Array(Buffer.from(String(signature), 'base64')) }, 'record')
}
