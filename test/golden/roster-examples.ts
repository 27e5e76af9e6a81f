import {
  nodePolicyWire,
  parseJoinRequest,
  rosterAckWire,
  rosterWire,
  type Act,
  type ActOf,
} from '../../overlay/index.ts'
import { readAct } from '../../overlay/roster/statement.ts'

const key = '12D3KooWJAqFFM7mT2mVnXRYmVn5eMdUTPyQvWFfBKbDfDkNJDbX'
const id = 'A'.repeat(43)
const atMs = 1_795_000_000_000
const bytes = new Uint8Array(64)
const statements = [
  { kind: 'dissolve', signer: key, appointment: 'founder', after: [id], atMs, body: '{}', signature: bytes },
]

const acts: { [Type in Exclude<Act['type'], 'cordon' | 'queue'>]: ActOf<Type> } = {
  found: { type: 'found', member: key, name: 'user', node: key, nodeName: 'n1', recovery: key },
  ticket: {
    type: 'ticket',
    ticket: id,
    node: key,
    role: 'node',
    uses: 50,
    expiresAtMs: atMs,
    labels: ['Site=lyon'],
    requester: key,
  },
  cancel: { type: 'cancel', ticket: id },
  admit: { type: 'admit', node: key, nodeName: 'n2', ticket: id, user: { id: key, name: 'user', proof: id + id } },
  appoint: { type: 'appoint', member: key, name: 'user', key },
  rename: { type: 'rename', member: key, name: 'user', replaces: [id] },
  rotate: { type: 'rotate', key },
  backup: { type: 'backup' },
  role: { type: 'role', member: key, role: 'node', ends: ['founder'], keep: [id], replaces: [id] },
  revoke: { type: 'revoke', keys: [key], keep: [id], drainUntilMs: atMs },
  group: { type: 'group', group: 'physics', member: key, isIn: true, replaces: [id] },
  policy: { type: 'policy', edition: 1, text: '', replaces: [id] },
  dissolve: { type: 'dissolve' },
  credential: {
    type: 'credential',
    member: key,
    key,
    name: 'laptop',
    proof: id,
    ticket: { witness: key, expiresAtMs: atMs },
  },
  login: {
    type: 'login',
    credential: key,
    key,
    expiresAtMs: atMs,
    proof: id,
    node: key,
    nodeName: 'n2',
    account: 'user',
    keyProof: id + id,
    nodeProof: id + id,
    under: id,
  },
  logout: { type: 'logout', member: key, ends: [key], keep: [id], nodes: [key] },
  quota: {
    type: 'quota',
    group: 'physics',
    limits: { cores: 8, gpus: 1, coreHours: 100, period: 'month', storageBytes: 1_024 },
    replaces: [id],
  },
  rebuild: {
    type: 'rebuild',
    group: 'volume.home',
    generation: 1,
    successor: 'volume.home.ffffff012345',
    source: 'volume.home.0123456789ab',
    original: 'volume.home.0123456789ab',
    lastIndex: 7,
    lastTerm: 2,
    lost: [key],
    node: key,
    run: 1,
  },
  retire: { type: 'retire', machine: key, isRetiring: true, replaces: [id] },
  ledger: { type: 'ledger', name: '0123456789abcdef', node: key, createdAtMs: atMs, replaces: [id] },
  handover: {
    type: 'handover',
    member: key,
    heir: key,
    jobs: ['0'.repeat(26)],
    volumes: ['home'],
    untilMs: atMs,
    keep: [id],
    replaces: [id],
  },
  mode: { type: 'mode', isClient: true },
  leave: { type: 'leave', admissions: [id] },
  leaving: { type: 'leaving', admissions: [id] },
}

const parseAct = (act: unknown): Act | undefined => readAct({ kind: (act as Act).type, body: JSON.stringify(act) })

export const rosterProtocols = [
  {
    name: 'join-1-claim',
    parse: parseJoinRequest,
    examples: { claim: { type: 'claim', fingerprint: 'f'.repeat(64), ticket: bytes.slice(32), claim: bytes } },
  },
  {
    name: 'roster-1',
    parse: rosterWire.parse,
    examples: {
      digest: { type: 'digest', digest: id, isReply: false },
      pull: { type: 'pull', buckets: [`A${id}`], from: 0 },
      page: { type: 'page', statements, next: 7 },
      push: { type: 'push', statements },
    },
  },
  {
    name: 'roster-acts-1',
    parse: parseAct,
    examples: acts,
  },
  {
    name: 'roster-acts-1-cordon',
    parse: parseAct,
    examples: { cordon: { type: 'cordon', machine: key, reason: 'faulty GPU', replaces: [id] } },
  },
  {
    name: 'roster-acts-1-queue',
    parse: parseAct,
    examples: {
      queue: {
        type: 'queue',
        queue: 'gpu',
        settings: {
          where: 'Gpus > 0',
          rank: 'Gpus',
          priority: 5,
          allow: [key, 'group:ml'],
          defaultTimeMs: 1,
          defaultCores: 2,
          defaultMemoryBytes: 3,
          defaultGpus: 4,
          maxTimeMs: 5,
          maxCores: 6,
          maxMemoryBytes: 7,
          maxGpus: 8,
          maxNodes: 9,
        },
        replaces: [id],
      },
    },
  },
  {
    name: 'roster-acts-1-optional',
    parse: parseAct,
    examples: {
      found: { ...acts.found, unlistedUntilMs: atMs },
      ticket: { ...acts.ticket, key, endorsement: id + id, deputies: [{ node: key, owners: [key] }] },
      admit: { type: 'admit', node: key, ticket: id, claim: id + id, claimant: key },
    },
  },
  { name: 'roster-ack-1-request', parse: rosterAckWire.parseRequest, examples: { request: { id } } },
  { name: 'roster-ack-1-reply', parse: rosterAckWire.parseReply, examples: { reply: { isStored: true } } },
  {
    name: 'node-policy-1-request',
    parse: nodePolicyWire.parseRequest,
    examples: {
      request: {
        member: key,
        action: 'job.submit',
        resource: { type: 'Job', id: 'a', attributes: { name: 'a', priority: -1, exclusive: false } },
      },
    },
  },
  {
    name: 'node-policy-1-reply',
    parse: nodePolicyWire.parseReply,
    examples: { allowed: {}, denied: { denial: 'no' } },
  },
]
