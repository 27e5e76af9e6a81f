import { auditWire } from '../../overlay/index.ts'

const key = '12D3KooWJAqFFM7mT2mVnXRYmVn5eMdUTPyQvWFfBKbDfDkNJDbX'
const atMs = 1_795_000_000_000
const chain = `${key}.${key}.job`
const records = [{ id: '01', atMs, action: 'job.submit', result: 'ok', member: key }]
const line = JSON.stringify({
  signature: 'A'.repeat(86),
  batch: { chain, index: 0, previous: '', keptFrom: 0, atMs, records },
})
const proof = 'oA=='

export const auditProtocols = [
  {
    name: 'audit-1-request',
    parse: auditWire.parseRequest,
    examples: {
      copy: { type: 'copy', chain, lines: [line] },
      search: { type: 'search', proof, query: { member: key, action: 'job', sinceMs: atMs, count: 100 }, skip: 0 },
      check: { type: 'check', proof, after: chain },
      reclaim: { type: 'reclaim', chain, index: 3 },
      read: { type: 'read', proof, chain, index: 3 },
    },
  },
  {
    name: 'audit-1-reply',
    parse: auditWire.parseReply,
    examples: {
      batches: { type: 'batches', lines: [line], hasMore: true },
      checked: { type: 'checked', chain, recordsCount: 1, last: line, faults: [{ kind: 'gap', from: 1, to: 2 }] },
      copied: { type: 'copied', next: 1, last: line },
      done: { type: 'done' },
    },
  },
]
