import {
  applicationsWire,
  guestsWire,
  liveWire,
  membershipWire,
  joinReplyShape,
  parseJoinRequest,
  parsePresented,
  parseSignedStatement,
  parseTunnelRequest,
  questionWire,
  readEntry,
  replicaCallWire,
  replicaWire,
  keyOf,
  samplingWire,
  selectionWire,
  type Answer,
  type ApplicationReply,
  type ApplicationRequest,
  type Descriptor,
  type Entry,
  type GuestsMessage,
  type JoinReply,
  type JoinRequest,
  type Layout,
  type LiveReply,
  type LiveRequest,
  type MembershipMessage,
  type Plain,
  type Presented,
  type Question,
  type ReplicaMessage,
  type ReplicaReply,
  type ReplicaRequest,
  type SamplingMessage,
  type SelectionMessage,
  type SignedApplicationRecord,
  type TunnelRequest,
} from '../../overlay/index.ts'
import { bucketProtocols } from './bucket-examples.ts'
import { fleetProtocols } from './fleet-examples.ts'
import { instanceProtocols } from './instance-examples.ts'
import { upgradeProtocols } from './upgrade-examples.ts'
import { removalProtocols } from './removal-examples.ts'
import { archiveProtocols } from './archive-examples.ts'
import { historyProtocols } from './history-examples.ts'
import { alertProtocols } from './alert-examples.ts'
import { auditProtocols } from './audit-examples.ts'
import { rosterProtocols } from './roster-examples.ts'
import { sqlProtocols } from './sql-examples.ts'
import { dialBackWire, type DialBackReply, type DialBackRequest } from '../../node/net/dial-back.ts'
import { linkWire } from '../../node/net/links/messages.ts'
import { candidatesWire } from '../../node/net/library/gateway.ts'
import { visibilityWire } from '../../node/net/library/visibility.ts'
import { trimWire } from '../../node/net/trim.ts'
import type { SignedStatement } from '../../overlay/contract/index.ts'
import {
  jobWire,
  parseJobEvent,
  ReplicatedJobLog,
  parseUnitEvent,
  type JobEvent,
  type JobReply,
  type JobRequest,
  type UnitEvent,
  type UnitExit,
} from '../../aem/protocol/index.ts'
import { storageProtocols } from './storage-examples.ts'
import {
  catalogCommand,
  catalogQuery,
  catalogReply,
  type CatalogCommand,
  type CatalogQuery,
  type CatalogReply,
} from '../../xfs/protocol/index.ts'
import { mountProtocols } from './mount-examples.ts'
import { holePunchWire } from '../../node/net/hole-punch.ts'
import { forwardRequestShape } from '../../node/net/nat/forwarding.ts'

/** One message of each type. The compiler asks for an example of every type that a union gets. */
type Examples<Message extends { readonly type: string }> = {
  readonly [Type in Message['type']]: Extract<Message, { readonly type: Type }>
}

export interface GoldenProtocol {
  /** Names its file, `<name>.tsv`: version and all, since another version is another file. */
  readonly name: string
  readonly parse: (value: unknown) => unknown
  readonly examples: Readonly<Record<string, unknown>>
}

const peer = '12D3KooWJAqFFM7mT2mVnXRYmVn5eMdUTPyQvWFfBKbDfDkNJDbX'
const other = '12D3KooWEoEkGBW4Zr6vVXFZqwRqLkVh3rKqXDoQEYNQvVRv3Sgn'
const signature = Uint8Array.from({ length: 64 }, (_, index) => index)
const bytes = Uint8Array.of(48, 130, 1, 0)

const descriptor: Descriptor = {
  peer,
  name: 'n1',
  sequence: 1_795_000_000_000,
  expiresMs: 1_795_086_400_000,
  addresses: ['/ip4/192.0.2.1/tcp/4510'],
  attributes: { Cores: 8, CpuSpeed: 2400.5, Os: 'LINUX', Software: ['python3', 'gcc/12.2'], gpu: true },
  signature,
}
const updates = [
  { type: 'alive', descriptor },
  { type: 'suspect', peer, sequence: 7, from: other },
  { type: 'dead', peer, sequence: 7, from: other },
  { type: 'left', peer, sequence: 7, signature },
] as const

const sampling: Examples<SamplingMessage> = {
  shuffle: { type: 'shuffle', round: 5, descriptors: [descriptor], marks: [keyOf(descriptor), 3] },
  'shuffle-reply': { type: 'shuffle-reply', round: 5, descriptors: [descriptor], marks: [keyOf(descriptor), 3] },
}
const membership: Examples<MembershipMessage> = {
  ping: { type: 'ping', probe: 9, sequence: 7, updates },
  ack: { type: 'ack', probe: 9, sequence: 7, updates: [] },
  'ping-for-me': { type: 'ping-for-me', probe: 9, target: other, updates },
  nack: { type: 'nack', probe: 9 },
  gossip: { type: 'gossip', updates },
  introduce: { type: 'introduce' },
  missed: { type: 'missed', keys: [7, -7] },
  suspected: { type: 'suspected', key: -5, sequence: 7 },
  died: { type: 'died', key: -5, hash: 7, isDirect: true },
}
const cell = { layout: 3_000_000_000, grouping: 2 }
const claim = { peer: other, sequence: 7 }
const layout: Layout = {
  epoch: 4,
  maker: peer,
  madeAtMs: 1_795_000_000_000,
  sampleCount: 256,
  borders: {
    cores: { values: [null, 8, 64], counts: [3, 40, 20] },
    site: { values: ['lille', 'lyon'], counts: [30, 33] },
  },
  groupings: [['cores', 'site']],
  unsure: ['gpu'],
  signature,
}
const region = { key: -5, depth: 4, skip: 129 }
const selection: Examples<SelectionMessage> = {
  push: { type: 'push', ...cell, descriptors: [descriptor], gone: [claim], within: 5 },
  give: { type: 'give', ...cell, descriptors: [descriptor], gone: [] },
  summary: {
    type: 'summary',
    ...cell,
    epoch: 4,
    newest: 3_000_000_000,
    key: -5,
    depth: 8,
    isWhole: true,
    digests: [0, 1, -0x8000_0000],
    own: descriptor,
    asked: [{ names: ['cores', 'site'], weight: 2.5 }],
  },
  holdings: { type: 'holdings', ...cell, key: -5, depth: 8, buckets: [0, 31], hashes: [7, -7] },
  want: { type: 'want', ...cell, hashes: [7, -7] },
  offer: { type: 'offer', hashes: [7, -7] },
  fetch: { type: 'fetch', hashes: [7, -7] },
  contacts: { type: 'contacts', ...cell, descriptors: [descriptor], ages: [3] },
  seek: { type: 'seek', ...cell, epoch: 4, newest: 3_000_000_000, key: -5, own: descriptor },
  found: { type: 'found', ...cell, depth: 8 },
  forward: { type: 'forward', ...cell, what: 'gone', key: -5, claim, hopsLeft: 11 },
  ack: { type: 'ack', ...cell },
  layout: { type: 'layout', layout },
}
const visit = { descriptor, term: 5_983_333, signature }
const guests: Examples<GuestsMessage> = {
  visit: { type: 'visit', round: 3, visit },
  seed: { type: 'seed', contact: { peer, addresses: ['/ip4/127.0.0.1/tcp/4001'] } },
  welcome: { type: 'welcome', round: 3 },
  ask: { type: 'ask', round: 3, key: -5 },
  refer: { type: 'refer', round: 3, descriptors: [descriptor] },
  push: { type: 'push', visits: [visit] },
  give: { type: 'give', visits: [visit] },
  summary: { type: 'summary', key: -5, depth: 8, digests: [0, 1, -0x8000_0000], wallMs: 1_795_000_000_000 },
  holdings: { type: 'holdings', key: -5, depth: 8, buckets: [0, 31], hashes: [7, -7], wallMs: 1_795_000_000_000 },
  want: { type: 'want', hashes: [7, -7] },
  check: { type: 'check', round: 3 },
  alive: { type: 'alive', round: 3 },
}
const question: Question = { ...cell, ...region, where: 'Cores >= 8', wanted: 50, lacking: 12 }
const answer: Examples<Answer> = {
  answer: {
    type: 'answer',
    descriptors: [descriptor],
    depth: 8,
    matchCount: 1,
    memberCount: 390,
    referrals: [{ ...region, contacts: [descriptor] }],
    signature,
  },
  'not-ready': { type: 'not-ready' },
}
const liveRequest: LiveRequest = { where: 'Cores >= 8 && FreeMemory > 1GiB', rank: 'Cores' }
const liveReply: Examples<LiveReply> = {
  match: { type: 'match', attributes: descriptor.attributes, dynamic: { Load: 0.25, FreeCores: 3 }, rank: 8 },
  'no-match': { type: 'no-match' },
}

const fingerprint = '0123456789abcdef'.repeat(4)
const user = { id: other, name: 'ada', proof: signature }
const joinRequest: Examples<Exclude<JoinRequest, { type: 'claim' }>> = {
  redeem: { type: 'redeem', fingerprint, secret: signature.slice(0, 16), user },
}
const joinReply: JoinReply = { authority: bytes, roster: { statements: [] }, labels: ['Site=lyon'], isMember: true }
const presented: Presented = {
  certificates: [bytes],
  roster: 'A'.repeat(43),
  instance: { run: 'r1', where: 'n1', signature: 'A'.repeat(86), startedAtMs: 1_795_000_000_000 },
}
const signed: SignedStatement = {
  statement: {
    action: 'job.cancel',
    body: { jobId: 'ay3q9f1rhsqynccjvqhwxt5wbg' },
    atMs: 1_795_000_000_000,
    nonce: signature.slice(0, 16),
  },
  signer: other,
  certificate: bytes,
  signature,
}

const jobId = 'ay3q9f1rhsqynccjvqhwxt5wbg'
const unitId = `${jobId}.1.0`
const base = { number: 3, atMs: 1_795_000_000_000 }
const ofUnit = { ...base, unit: 0, node: peer, attempt: 1 }
const reason = 'cancelled by ada'
const statement = signed as unknown as NonNullable<Plain>
const exits: { readonly [Kind in UnitExit['kind']]: Extract<UnitExit, { readonly kind: Kind }> } = {
  exited: { kind: 'exited', code: 3 },
  signalled: { kind: 'signalled', signal: 'KILL' },
  timeout: { kind: 'timeout' },
  oom: { kind: 'oom' },
  'over-quota': { kind: 'over-quota', quotaBytes: 2 ** 30 },
  unstartable: { kind: 'unstartable', reason: 'no shell' },
  vanished: { kind: 'vanished', reason: 'no power' },
  unleased: { kind: 'unleased' },
  unpublished: { kind: 'unpublished', reason: 'home:/results: permission denied' },
}
const news = [
  { ...base, type: 'confirmed' },
  { ...base, type: 'starting' },
  { ...base, type: 'started' },
  { ...base, type: 'stopping', reason },
  ...Object.values(exits).map((exit) => ({ ...base, type: 'exited' as const, exit })),
  { ...base, type: 'released', reason },
  { ...base, type: 'settled' },
] as const
const usage = {
  wallMs: 61_000,
  userMs: 58_010,
  systemMs: 990,
  memoryBytes: 1_073_741_824,
  readBytes: 4_096,
  writtenBytes: 8_192,
  processesCount: 3,
}
const record = {
  unitId,
  name: 'render',
  owner: other,
  node: peer,
  home: other,
  cores: 2,
  memoryBytes: 1_073_741_824,
  startedAtMs: 1_795_000_000_000,
  endedAtMs: 1_795_000_061_000,
  exit: exits.exited,
  usage,
  signature: new Uint8Array(64).fill(9),
}
const mandate = { home: peer, holders: [peer, other], signature: new Uint8Array(64).fill(7) }
const jobClaim = { owner: other, priority: -3, limitMs: 7_200_000, waitedMs: 90_000, gangSinceMs: 1_795_000_000_000 }
const reserved = { fromMs: 1_795_000_000_000, untilMs: 1_795_007_200_000 }
const saved = { checkpoint: 4, keepers: [peer, other] }
const room = {
  cores: 2,
  memoryBytes: 1_073_741_824,
  holdMs: 15_000,
  claim: jobClaim,
  reserved,
  reservation: jobId,
}
const jobRequest: Examples<
  Exclude<JobRequest, { type: `range-${string}` | `${string}-limit` | `${string}-permit` | 'wrap-key' }>
> = {
  hold: { type: 'hold', unitId, ...room },
  'when-free': { type: 'when-free', jobId, cores: 2, memoryBytes: 1_073_741_824, owner: other, reserved },
  wait: {
    type: 'wait',
    jobId,
    cores: 2,
    memoryBytes: 1_073_741_824,
    claim: jobClaim,
    forMs: 1_800_000,
    notBeforeInMs: 60_000,
    chancePercent: 50,
  },
  leave: { type: 'leave', jobId },
  'unit-event': { type: 'unit-event', unitId, home: peer, name: 'step', data: '3', wish: jobId },
  offer: { type: 'offer', jobId },
  confirm: {
    type: 'confirm',
    jobId,
    attempt: 1,
    index: 0,
    peers: [peer, other],
    absent: [1],
    controller: other,
    holders: [peer, other],
    statement,
    modified: statement,
    leaseMs: 45_000,
    saved,
    room,
  },
  save: { type: 'save', unitId, checkpoint: 4, place: 0, keepers: [peer, other] },
  'unit-move': { type: 'unit-move', unitId, home: peer, reason: 'its node drains' },
  'could-preempt': { type: 'could-preempt', jobId },
  'unit-preempt': { type: 'unit-preempt', unitId, home: peer, reason },
  regroup: { type: 'regroup', unitId, asOf: 9, peers: [peer, other], absent: [1] },
  'unit-resize': { type: 'unit-resize', unitId, home: peer, size: { change: -2 }, wish: jobId },
  start: { type: 'start', unitId },
  stop: { type: 'stop', unitId, reason, isOnlyHeld: false },
  suspend: { type: 'suspend', unitId, isOn: true, asOf: 5 },
  signal: { type: 'signal', unitId, signal: 'USR1', wish: jobId },
  'unit-events': { type: 'unit-events', unitId, from: 3 },
  'unit-report': { type: 'unit-report', unitId, home: peer, events: news, record },
  'unit-sample': { type: 'unit-sample', unitId, home: peer, usage },
  'keep-usage': { type: 'keep-usage', mandate, records: [record] },
  govern: { type: 'govern', home: peer, epoch: 7, mandate },
  renew: { type: 'renew', home: peer, units: [unitId] },
  'who-controls': { type: 'who-controls', home: peer },
  'who-has': { type: 'who-has', jobId },
}
const jobReply: Examples<Exclude<JobReply, { type: 'ranges' | 'limit' | 'permit' | 'recalled' | 'wrapped' }>> = {
  has: { type: 'has', isController: true },
  held: { type: 'held' },
  waiting: {
    type: 'waiting',
    isNew: true,
    place: { aheadCount: 3, startInMs: 720_000, roomInMs: 600_000, isGuess: true },
  },
  confirmed: { type: 'confirmed', isLeased: true },
  noted: { type: 'noted' },
  saving: { type: 'saving' },
  saved: { type: 'saved', bytes: 5_368_709_120 },
  refused: { type: 'refused', reason: 'no core is free' },
  'free-from': { type: 'free-from', atMs: 1_795_007_200_000, reason: 'it is reserved until then' },
  'given-up': { type: 'given-up', reason: 'the unit was lost' },
  events: { type: 'events', events: news },
  controls: { type: 'controls', epoch: 7, mandate },
  holders: { type: 'holders', holders: [peer, other] },
  renewed: { type: 'renewed', unwanted: [unitId] },
}
const jobEvent: Examples<
  Exclude<
    JobEvent,
    { type: 'eligible' | 'updated' | 'activated' | 'compacted' | 'key-shared' | 'grants-ended' | `range-${string}` }
  >
> = {
  submitted: { ...base, type: 'submitted', jobId, owner: other, controller: peer, body: { run: 'true' }, statement },
  queued: { ...base, type: 'queued', reason: 'no nodes' },
  matched: { ...base, type: 'matched', attempt: 1, nodes: [peer] },
  placed: { ...base, type: 'placed', attempt: 1, leaseMs: 45_000, unleased: [1] },
  'unit-started': { ...ofUnit, type: 'unit-started' },
  'unit-exited': { ...ofUnit, type: 'unit-exited', exit: exits.exited, usage },
  sampled: { ...ofUnit, type: 'sampled', usage },
  sent: { ...base, type: 'sent', name: 'go', data: 'on', by: other, fromUnit: 3 },
  'unit-lost': { ...ofUnit, type: 'unit-lost', reason: 'away' },
  'unit-found': { ...ofUnit, type: 'unit-found', reason: 'back' },
  resized: { ...base, type: 'resized', missing: 2, units: [1], wish: jobId, by: other, fromUnit: 3 },
  joining: { ...base, type: 'joining', attempt: 1, nodes: [peer, other] },
  joined: { ...base, type: 'joined', attempt: 1, units: [2], leaseMs: 45_000, unleased: [2] },
  moved: { ...base, type: 'moved', units: [2], reserved, statement },
  delayed: { ...base, type: 'delayed', reason: 'no nodes' },
  awaited: { ...base, type: 'awaited', job: jobId, state: 'done' },
  'taken-over': { ...base, type: 'taken-over', from: peer, controller: other },
  held: { ...base, type: 'held', by: other, reason },
  released: { ...base, type: 'released', by: other },
  retrying: { ...base, type: 'retrying', attempt: 1, cause: 'node-loss', reason: 'unit 0: away', checkpoint: 4 },
  checkpointing: { ...base, type: 'checkpointing', checkpoint: 4, reason, sequel: 'elsewhere', to: peer, by: other },
  checkpointed: { ...base, type: 'checkpointed', checkpoint: 4, unitsCount: 2, bytes: 9, keepers: [peer, other] },
  'checkpoint-failed': { ...base, type: 'checkpoint-failed', checkpoint: 4, reason: 'unit 1: no space left' },
  suspended: { ...base, type: 'suspended', by: other, reason },
  resumed: { ...base, type: 'resumed', by: other },
  signalled: { ...base, type: 'signalled', by: other, signal: 'USR1', units: [0] },
  cancelling: { ...base, type: 'cancelling', by: other, reason },
  ended: { ...base, type: 'ended', state: 'failed', exitCode: 3, reason: 'unit 0: exited with 3' },
  elements: {
    ...base,
    type: 'elements',
    events: [{ element: 7, event: { ...base, type: 'matched', attempt: 1, nodes: [peer] } }],
  },
}
const range = { leaseMs: 45_000, indexes: '7-70,72' }
const ofSession = { home: peer, jobId, session: 2 ** 47 }
const rangeRequest: Examples<Extract<JobRequest, { type: `range-${string}` }>> = {
  'range-sync': {
    type: 'range-sync',
    ...ofSession,
    atMs: base.atMs,
    results: [{ record, empty: ['stderr'] }],
    packed: [],
    slots: { heldCount: 1, wantedCount: 2 },
    pendingCount: 3,
    wantedCount: 64,
    isLast: false,
  },
  'range-recall': { type: 'range-recall', ...ofSession, range: 3, indexes: range.indexes },
}
const limitRequest: Examples<Extract<JobRequest, { type: `${string}-limit` }>> = {
  'prepare-limit': { type: 'prepare-limit', unitId, update: { signer: peer } },
  'settle-limit': { type: 'settle-limit', unitId },
  'unit-limit': { type: 'unit-limit', unitId, home: peer },
}
const permitRequest: Examples<Extract<JobRequest, { type: `${string}-permit` }>> = {
  'sign-permit': { type: 'sign-permit', unitId, home: peer },
  'show-permit': { type: 'show-permit', unitId },
}
const permit = { grant: { signer: peer }, signer: peer, untilMs: 1, signature: new Uint8Array(64) }
const serviceEvent: Examples<Extract<JobEvent, { type: 'activated' | 'compacted' | 'joining' }>> = {
  joining: { type: 'joining', ...base, attempt: 4, nodes: [peer], slot: 1 },
  activated: { type: 'activated', ...base, slot: 1 },
  compacted: {
    type: 'compacted',
    ...base,
    keptFrom: 2,
    snapshot: {
      attempt: 4,
      size: 1,
      activeUnit: 0,
      units: [{ index: 0, state: 'running', reason: '', node: peer, unitId }],
    },
  },
}
const changes = { timeMs: 0, memoryBytes: 2 ** 33, cores: 4, where: 'true', priority: -1, atOnce: 5 }
const updated: JobEvent = {
  type: 'updated',
  ...base,
  revision: 2,
  changes,
  by: peer,
  wish: jobId,
  statement: { signer: peer },
}
const retimed: UnitEvent = { type: 'retimed', ...base, timeMs: 60_000, tentativeMs: 0 }
const rangeReply: Examples<Extract<JobReply, { type: 'ranges' | 'recalled' }>> = {
  ranges: { type: 'ranges', ranges: [{ id: 3, ...range }], unrecorded: [unitId], hasMore: true },
  recalled: { type: 'recalled', started: [7, 8], running: [8] },
}
const rangeEvent: Examples<Extract<JobEvent, { type: `range-${string}` }>> = {
  'range-leased': { type: 'range-leased', ...base, node: peer, session: ofSession.session, ...range },
  'range-returned': { type: 'range-returned', ...base, indexes: range.indexes },
  'range-finished': {
    type: 'range-finished',
    ...base,
    node: peer,
    leaseMs: range.leaseMs,
    results: '7,0,3,120,4,0,0,0,0,0,,;8,3,2,90,500,500,480,10,0,4096,1048576,2',
  },
}
const unitEvent: Examples<Exclude<UnitEvent, { type: 'retimed' }>> = {
  confirmed: {
    ...base,
    type: 'confirmed',
    order: {
      unitId,
      jobId,
      name: 'render',
      index: 0,
      count: 1,
      attempt: 1,
      run: ['blender', '-b'],
      env: { A: 'b' },
      cores: 2,
      memoryBytes: 1_024,
      limits: { timeMs: 1_000, processesCount: 64 },
      isolate: { network: false },
      container: 'scene.tar',
      inputs: [{ name: 'scene.blend', bytes: 3, sha256: '0'.repeat(64) }],
      remoteInputs: [
        { name: 'data.bin', url: 'https://example.org/data.bin' },
        { name: 'more.bin', url: 'http://example.org/more.bin', sha256: '1'.repeat(64) },
      ],
      outputs: ['*.png'],
      controller: peer,
      leaseMs: 45_000,
      sampleMs: 60_000,
      alerts: { half: 'progress >= 0.5' },
      attached: { pid: 4711, begun: '123456' },
      owner: other,
      peers: [peer],
      reserved,
      reservation: jobId,
      checkpoint: { everyMs: 600_000, signal: 'USR1', withinMs: 30_000 },
      saved,
    },
  },
  starting: { ...base, type: 'starting' },
  started: { ...base, type: 'started' },
  stopping: { ...base, type: 'stopping', reason },
  exited: { ...base, type: 'exited', exit: exits.vanished },
  released: { ...base, type: 'released', reason },
  settled: { ...base, type: 'settled' },
}

const application: SignedApplicationRecord = {
  record: {
    name: 'render.web',
    publisher: peer,
    instance: 'ay3q9f1rhsqynccjvqhwxt5wbg.1.0',
    endpoints: ['tcp://127.0.0.1:8080', 'http://[2001:db8::1]:80/status'],
    attributes: { version: 2.5, tags: ['a', 'b'], beta: false },
    ttlMs: 60_000,
    vo: '0123456789abcdef'.repeat(4),
    sequence: 1_795_000_000_000,
    atMs: 1_795_000_000_000,
    job: 'ay3q9f1rhsqynccjvqhwxt5wbg',
    member: other,
  },
  signature,
  statement: signed,
}
const place = { shard: 15, identity: `render.web\n${other}\n${peer}\nmain` }
const applicationRequest: Examples<ApplicationRequest> = {
  put: { type: 'put', records: [application] },
  read: { type: 'read', shards: [15, 0], name: 'render.web', owner: other, where: 'version >= 2', after: place },
}
const applicationReply: Examples<ApplicationReply> = {
  taken: { type: 'taken', refusals: ['', 'RECORD_STALE'] },
  page: { type: 'page', records: [application], next: place },
}
const tunnelRequest: TunnelRequest = { name: 'render.web', instance: 'main', owner: other, endpoint: 1 }

const group = 'jobs-ay3q9f1rhsqynccjvqhwxt5wbg'
const incarnation = 4_503_599_627_370_497
const configuration = { voters: [{ peer, incarnation }], learners: [other] }
const placed = { index: 7, term: 3, atMs: 86_400_000 }
const command = { type: 'put', key: 'a', value: [1, 'b', bytes] }
const entries: Examples<Entry> = {
  begin: { ...placed, type: 'begin' },
  members: { ...placed, type: 'members', configuration },
  open: { ...placed, type: 'open', peer: other },
  command: { ...placed, type: 'command', peer: other, session: 5, sequence: 9, settled: 8, command },
}
const led = { group, term: 3, round: 70 }
const snapshot = { id: `6-2-${peer}-1`, index: 6, term: 2, configuration, chunkCount: 3, weight: 400_000 }
const replica: Examples<ReplicaMessage> = {
  append: { type: 'append', ...led, prevIndex: 6, prevTerm: 2, commit: 5, entries: Object.values(entries) },
  beats: { type: 'beats', beats: [{ ...led, commit: 5 }] },
  acks: { type: 'acks', acks: [{ ...led, verified: 7, match: 6, incarnation }] },
  mismatch: { type: 'mismatch', ...led, prevIndex: 6, hintIndex: 4, hintTerm: 1, incarnation },
  'ask-vote': {
    type: 'ask-vote',
    group,
    term: 4,
    pre: true,
    handed: false,
    lastIndex: 7,
    lastTerm: 3,
    incarnation,
  },
  vote: { type: 'vote', group, term: 4, pre: true, granted: true, incarnation },
  chunk: { type: 'chunk', ...led, snapshot, number: 1, chunk: { type: 'service', chunk: [['a', 'b']] } },
  'chunk-ack': { type: 'chunk-ack', group, term: 3, snapshotId: snapshot.id, next: 2, incarnation },
  'take-over': { type: 'take-over', group, term: 3 },
  removed: { type: 'removed', group, configurationIndex: 7 },
}
const replicaRequest: Examples<ReplicaRequest> = {
  open: { type: 'open', group },
  command: { type: 'command', group, session: 5, sequence: 9, settled: 8, command },
  read: { type: 'read', group, query: { key: 'a' } },
  change: { type: 'change', group, action: 'add', peer: other },
  'hand-over': { type: 'hand-over', group, to: other },
}
const replicaReply: Examples<ReplicaReply> = {
  opened: { type: 'opened', session: 5 },
  done: { type: 'done', result: { value: 'b' } },
  failed: { type: 'failed', error: { code: 'CONFLICT', message: 'it is there', hint: 'look', certain: true } },
  'not-leader': { type: 'not-leader', leader: peer, members: [peer, other] },
  expired: { type: 'expired' },
  settled: { type: 'settled' },
  busy: { type: 'busy' },
  'no-member': { type: 'no-member' },
}

const dialBackRequest: DialBackRequest = { ports: [7667, 7668] }
const dialBackReply: DialBackReply = { host: '203.0.113.7', open: [7667] }

const said = { by: peer, atMs: 1_795_000_000_000 }
const filePlace = { path: '/results/a.csv' }
const word = { volume: 'home', node: other, atMs: 1_795_000_000_000, nonce: new Uint8Array(16), signature }
const object = { volume: 'home-0123456789ab', hash: 'ab'.repeat(32) }
const copy = { ...object, store: other, bytesCount: 7, signature }
const located = { stores: [peer, other], extents: [{ hash: object.hash, bytes: 7, stores: [1, 0] }] }
type LaterCommand =
  | 'end-grant'
  | 'abandon'
  | 'abort-multipart'
  | 'add-conflict'
  | 'resolve-conflict'
  | 'begin-merge'
  | 'delete-key'
  | 'end-merge'
  | 'fence'
  | 'grow'
  | 'merge'
  | 'mount-batch'
  | 'purge'
  | 'purge-trash'
  | 'release-trash'
  | 'put-key'
  | 'put-part'
  | 'recall'
  | 'remove-version'
  | 'trash-volume'
  | 'restore-volume'
  | 'tidy-volumes'
  | 'release-volume'
  | 'set-goal'
  | 'set-heir'
  | 'start-multipart'
  | 'undelete'
  | 'dissolve'
type LaterQuery =
  | 'trashed-volumes'
  | 'changes'
  | 'conflict-count'
  | 'conflicts'
  | 'key-writable'
  | 'locate'
  | 'keys'
  | 'merged'
  | 'mount-view'
  | 'multiparts'
  | 'open-key'
  | 'open-references'
  | 'parts'
  | 'references'
  | 'subtree'
  | 'trash'
  | 'uploading'
  | 'uses'
type LaterReply =
  | 'released'
  | 'trashed-volumes'
  | 'changes'
  | 'fenced'
  | 'keys'
  | 'merged'
  | 'mount-outcomes'
  | 'mount-view'
  | 'multipart'
  | 'multiparts'
  | 'parts'
  | 'references'
  | 'subtree'
  | 'trash'
  | 'undeleted'
  | 'uses'
const grantScope = { id: 'a'.repeat(24), paths: [{ path: '/runs/', use: 'output', isPrefix: true }] }
/** Format 1. Later formats have their own examples. */
const catalogCommands: Examples<Exclude<CatalogCommand, { type: LaterCommand }>> = {
  found: {
    type: 'found',
    ...said,
    id: object.volume,
    word,
    secret: new Uint8Array(16),
    copiesCount: 3,
    quorumCount: 2,
    quotaBytes: 1e9,
    keyId: new Uint8Array(16),
  },
  'set-policy': { type: 'set-policy', ...said, copiesCount: 2, quorumCount: 1, quotaBytes: 0 },
  'remove-volume': { type: 'remove-volume', ...said, id: object.volume },
  vouch: { type: 'vouch', ...said, word },
  borrow: { type: 'borrow', ...said, loan: { volume: 'home', atMs: said.atMs, nonce: word.nonce, signature } },
  'make-directory': { type: 'make-directory', ...said, place: filePlace, mode: 0o755 },
  'make-link': { type: 'make-link', ...said, place: filePlace, target: '../a' },
  link: { type: 'link', ...said, from: filePlace, to: { at: 7, path: 'b' } },
  rename: { type: 'rename', ...said, from: filePlace, to: { path: '/b' } },
  copy: { type: 'copy', ...said, from: filePlace, to: { path: '/b' } },
  remove: { type: 'remove', ...said, place: filePlace, isDirectory: false },
  set: {
    type: 'set',
    ...said,
    place: filePlace,
    mode: 0o640,
    owner: other,
    modifiedMs: 5,
    sizeBytes: 3,
    attributes: { 'user.run': bytes },
  },
  'set-attributes': { type: 'set-attributes', ...said, place: filePlace, given: { run: bytes }, gone: ['draft'] },
  'set-access': {
    type: 'set-access',
    ...said,
    place: filePlace,
    changes: [
      { of: 'member', member: other, isDefault: false, rights: 6 },
      { of: 'mask', isDefault: true },
    ],
  },
  'add-copy': { type: 'add-copy', ...said, map: 5, block: 0, at: 1, copy, lost: peer },
  'drop-copy': { type: 'drop-copy', ...said, map: 5, block: 0, at: 1, store: peer, kept: [copy] },
  'set-group': { type: 'set-group', ...said, name: 'lab', given: [peer], gone: [other] },
  rebalance: { type: 'rebalance', ...said },
  revoke: { type: 'revoke', ...said },
  rebalanced: { type: 'rebalanced', ...said },
  'restore-quorum': { type: 'restore-quorum', ...said },
  batch: { type: 'batch', ...said, changes: [{ type: 'remove', place: filePlace, isDirectory: false }] },
  trimmed: { type: 'trimmed', ...said },
  'make-snapshot': { type: 'make-snapshot', ...said, name: 'monday' },
  'remove-snapshot': { type: 'remove-snapshot', ...said, name: 'monday' },
  tidy: { type: 'tidy', ...said },
  stage: { type: 'stage', signatures: [[signature, signature]], ...said, map: 5, ...located },
  write: { type: 'write', ...said, place: filePlace, mode: 0o644, sizeBytes: 7, map: 5, ...located, ifVersion: 4 },
  draft: { type: 'draft', ...said, map: 5, pieces: [3], ...located },
  amend: {
    type: 'amend',
    ...said,
    place: { at: 7, path: '' },
    mode: 0o644,
    keptBytes: 9,
    sizeBytes: 3_145_735,
    map: 5,
    pieces: [3],
    ...located,
    ifVersion: 4,
    handle: 6,
  },
  lock: { type: 'lock', ...said, place: filePlace, handle: 6, from: 0, until: 7, isExclusive: true, isMore: true },
  unlock: { type: 'unlock', ...said, inode: 7, handle: 6, from: 0 },
  'renew-locks': { type: 'renew-locks', ...said, inode: 7, handle: 6 },
  pin: { type: 'pin', ...said, place: filePlace, forMs: 60_000 },
  unpin: { type: 'unpin', ...said, place: filePlace, isAll: true },
  'set-lifetime': { type: 'set-lifetime', ...said, place: filePlace, forMs: 60_000 },
  reserve: { type: 'reserve', ...said, place: filePlace, bytes: 7, forMs: 60_000 },
  unreserve: { type: 'unreserve', ...said, place: filePlace, isAll: false },
}
const mapKey = new Uint8Array(32)
const catalogQueries: Examples<Exclude<CatalogQuery, { type: LaterQuery }>> = {
  volume: { type: 'volume' },
  permit: { type: 'permit', by: peer, right: 'read' },
  signers: { type: 'signers' },
  writable: { type: 'writable', by: peer, place: { path: '/a' }, sizeBytes: 7, ifVersion: 0 },
  groups: { type: 'groups' },
  group: { type: 'group', name: 'lab' },
  held: { type: 'held', from: '5/00000001!' },
  damaged: { type: 'damaged', hash: object.hash },
  health: { type: 'health' },
  tend: { type: 'tend' },
  snapshots: { type: 'snapshots', from: '9007199254740984' },
  fate: { type: 'fate', id: object.volume },
  look: { type: 'look', by: peer, place: filePlace, isLink: true },
  list: { type: 'list', by: peer, place: filePlace, after: 'a' },
  names: { type: 'names', by: peer, place: filePlace, after: 'a' },
  find: { type: 'find', by: peer, place: filePlace, where: 'size > 1GiB', after: 'a/b' },
  open: { type: 'open', by: peer, place: filePlace },
  block: { type: 'block', map: 5, key: mapKey, block: 1 },
  locks: { type: 'locks', by: peer, place: filePlace },
}
const fileEntry = {
  inode: 7,
  type: 'link',
  mode: 0o777,
  owner: peer,
  linksCount: 1,
  sizeBytes: 0,
  modifiedMs: 5,
  changedMs: 6,
  version: 0,
  target: 'a',
} as const
const capability = {
  volume: object.volume,
  right: 'write',
  holder: peer,
  untilMs: 5,
  signer: other,
  signature,
} as const
const catalogReplies: Examples<Exclude<CatalogReply, { type: LaterReply }>> = {
  groups: { type: 'groups', names: ['lab'] },
  group: { type: 'group', members: [peer] },
  done: { type: 'done' },
  volume: {
    type: 'volume',
    id: object.volume,
    owner: peer,
    copiesCount: 3,
    quorumCount: 2,
    quotaBytes: 1e9,
    keyId: new Uint8Array(16),
    usedBytes: 7,
    inodesCount: 2,
    reservations: [{ member: peer, bytes: 7, leftMs: 5 }],
  },
  permit: { type: 'permit', capability },
  signers: { type: 'signers', id: object.volume, signers: [peer] },
  tended: { type: 'tended', atMs: 5 },
  fate: { type: 'fate', isRemoved: true },
  health: {
    type: 'health',
    health: {
      atMs: 5,
      fromMs: 4,
      leavingCount: 0,
      objectsCount: 1,
      bytes: 7,
      byCopies: [0, 0, 1],
      repairedCount: 0,
      failedCount: 0,
    },
  },
  held: { type: 'held', hashes: [object.hash], next: '5/00000001!' },
  entry: {
    type: 'entry',
    entry: {
      ...fileEntry,
      lifetimeMs: 5,
      pins: [{ member: peer, leftMs: 5 }],
      members: { [other]: 6 },
      defaults: { mode: 0o750, members: { [other]: 4 } },
    },
  },
  names: { type: 'names', names: ['b'], isWhole: true },
  entries: { type: 'entries', entries: [{ name: 'b', entry: fileEntry }], isWhole: true },
  found: { type: 'found', found: [{ path: 'a/b', entry: fileEntry }], closedCount: 1, next: 'a/c' },
  snapshots: {
    type: 'snapshots',
    snapshots: [{ name: 'monday', atMs: 5, usedBytes: 7, inodesCount: 2 }],
    next: '9007199254740984',
  },
  tidied: { type: 'tidied', isAll: true },
  staged: { type: 'staged', map: 5 },
  file: { type: 'file', entry: { ...fileEntry, type: 'file' }, map: { map: 5, key: mapKey }, ...located },
  block: { type: 'block', ...located },
  locks: { type: 'locks', locks: [{ node: peer, member: other, from: 0, until: 7, isExclusive: false }] },
}

const extensions = [{ signer: other, holders: [peer, other], signature }]
const extended = { home: peer, holders: [other], signature, extensions }
const logCommand = {
  found: { type: 'found', mandate: { home: peer, holders: [peer, other], signature }, replaces: signature },
  extend: { type: 'extend', epoch: 3, signature, extensions },
}

const wrap = { by: peer, to: peer, key: new Uint8Array(32).fill(7) }

/** Every protocol whose messages cross the network or are kept on disk. */
export const goldenProtocols: readonly GoldenProtocol[] = [
  { name: 'aem-1-range-request', parse: jobWire.parseRequest, examples: rangeRequest },
  { name: 'aem-1-range-reply', parse: jobWire.parseReply, examples: rangeReply },
  { name: 'job-events-3', parse: parseJobEvent, examples: rangeEvent },
  { name: 'aem-1-limit-request', parse: jobWire.parseRequest, examples: limitRequest },
  { name: 'aem-1-limit-reply', parse: jobWire.parseReply, examples: { limit: { type: 'limit', timeMs: 60_000 } } },
  {
    name: 'aem-1-key-request',
    parse: jobWire.parseRequest,
    examples: { 'wrap-key': { type: 'wrap-key', statement: jobRequest.confirm.statement, wrap, node: peer } },
  },
  { name: 'aem-1-key-reply', parse: jobWire.parseReply, examples: { wrapped: { type: 'wrapped', wrap } } },
  {
    name: 'job-events-7-keys',
    parse: parseJobEvent,
    examples: {
      submitted: { ...jobEvent.submitted, wraps: [wrap] },
      'key-shared': { ...base, type: 'key-shared', wraps: [wrap] },
    },
  },
  { name: 'job-events-5-update', parse: parseJobEvent, examples: { updated } },
  { name: 'aem-1-permit-request', parse: jobWire.parseRequest, examples: permitRequest },
  { name: 'aem-1-permit-reply', parse: jobWire.parseReply, examples: { permit: { type: 'permit', permit } } },
  { name: 'job-events-5-service', parse: parseJobEvent, examples: serviceEvent },
  {
    name: 'job-events-7-keepers',
    parse: parseJobEvent,
    examples: { kept: { type: 'kept', keepers: [peer], number: 2, atMs: 1 } },
  },
  {
    name: 'job-log-6-command',
    parse: (value) => new ReplicatedJobLog().command(value, 'command'),
    examples: logCommand,
  },
  {
    name: 'aem-1-extension-request',
    parse: jobWire.parseRequest,
    examples: { govern: { type: 'govern', home: peer, epoch: 3, mandate: extended } },
  },
  { name: 'unit-events-5', parse: parseUnitEvent, examples: { retimed } },
  { name: 'sampling-1', parse: samplingWire.parse, examples: sampling },
  { name: 'membership-1', parse: membershipWire.parse, examples: membership },
  {
    name: 'membership-1-keys',
    parse: membershipWire.parse,
    examples: { ping: { ...membership.ping, deadKeys: [7, -7] }, ack: { ...membership.ack, deadKeys: [] } },
  },
  {
    name: 'membership-1-bare',
    parse: membershipWire.parse,
    examples: { ping: { type: 'ping', probe: 9, sequence: 7 } },
  },
  { name: 'selection-1-flood', parse: selectionWire.parse, examples: { push: { ...selection.push, floodHops: 2 } } },
  { name: 'guests-1-last', parse: guestsWire.parse, examples: { push: { ...guests.push, isLast: true } } },
  { name: 'selection-1', parse: selectionWire.parse, examples: selection },
  { name: 'guests-1', parse: guestsWire.parse, examples: guests },
  { name: 'selection-question-1-request', parse: questionWire.parseRequest, examples: { question } },
  { name: 'selection-question-1-reply', parse: questionWire.parseReply, examples: answer },
  { name: 'dial-back-1-request', parse: dialBackWire.parseRequest, examples: { request: dialBackRequest } },
  { name: 'dial-back-1-reply', parse: dialBackWire.parseReply, examples: { reply: dialBackReply } },
  {
    name: 'link-1-request',
    parse: linkWire.parseRequest,
    examples: {
      probe: { padding: new Uint8Array(2), wantedBytes: 2 },
      report: { send: { bitsPerS: 9, isLowerBound: true }, receive: { bitsPerS: 7, isLowerBound: false } },
    },
  },
  { name: 'link-1-reply', parse: linkWire.parseReply, examples: { reply: { padding: new Uint8Array(2) } } },
  { name: 'trim-1-request', parse: trimWire.parseRequest, examples: { request: { step: 'close' } } },
  { name: 'trim-1-reply', parse: trimWire.parseReply, examples: { reply: { agrees: true } } },
  {
    name: 'candidates-1-request',
    parse: candidatesWire.parseRequest,
    examples: { request: { where: 'Gpus >= 1', count: 5, timeoutMs: 9_000 } },
  },
  {
    name: 'candidates-1-reply',
    parse: candidatesWire.parseReply,
    examples: {
      reply: {
        descriptors: [descriptor],
        isExhausted: true,
        seesAll: true,
        stats: { grouping: ['Gpus'], cellCount: 2, contactCount: 1, roundTripCount: 1, heldCount: 7, failedCount: 0 },
      },
    },
  },
  {
    name: 'visibility-1-request',
    parse: visibilityWire.parseRequest,
    examples: { request: { addresses: ['/ip4/192.0.2.1/tcp/4001'] } },
  },
  {
    name: 'visibility-1-reply',
    parse: visibilityWire.parseReply,
    examples: { reply: { wallMs: 1_800_000_000_000, isReached: true } },
  },
  ...historyProtocols,
  ...archiveProtocols,
  ...instanceProtocols,
  ...upgradeProtocols,
  ...auditProtocols,
  ...alertProtocols,
  ...rosterProtocols,
  ...sqlProtocols,
  {
    name: 'live-1-request',
    parse: liveWire.parseRequest,
    examples: { request: liveRequest, 'long-poll': { where: 'FreeCores > 0', waitWhile: 'no-match' } },
  },
  { name: 'live-1-reply', parse: liveWire.parseReply, examples: liveReply },
  { name: 'applications-1-request', parse: applicationsWire.parseRequest, examples: applicationRequest },
  { name: 'applications-1-reply', parse: applicationsWire.parseReply, examples: applicationReply },
  { name: 'replica-1', parse: replicaWire.parse, examples: replica },
  { name: 'replica-entries-1', parse: (value) => readEntry(value, 'entry'), examples: entries },
  { name: 'replica-call-1-request', parse: replicaCallWire.parseRequest, examples: replicaRequest },
  { name: 'replica-call-1-reply', parse: replicaCallWire.parseReply, examples: replicaReply },
  {
    name: 'hole-punch-1-request',
    parse: holePunchWire.parseRequest,
    examples: { request: { host: '192.0.2.7', port: 40_001 } },
  },
  {
    name: 'hole-punch-1-reply',
    parse: holePunchWire.parseReply,
    examples: { reply: { host: '2001:db8::7', port: 40_002 } },
  },
  {
    name: 'forward-1',
    parse: (value) => forwardRequestShape(value, 'request'),
    examples: { request: { to: '12D3KooWJAqFFM7mT2mVnXRYmVn5eMdUTPyQvWFfBKbDfDkNJDbX' } },
  },
  { name: 'tunnel-1', parse: parseTunnelRequest, examples: { request: tunnelRequest } },
  { name: 'admission-1', parse: parsePresented, examples: { presented } },
  { name: 'join-1-request', parse: parseJoinRequest, examples: joinRequest },
  { name: 'join-1-reply', parse: (value) => joinReplyShape(value, 'reply'), examples: { reply: joinReply } },
  { name: 'statement-1', parse: (value) => parseSignedStatement(value), examples: { signed } },
  { name: 'aem-1-request', parse: jobWire.parseRequest, examples: jobRequest },
  {
    name: 'aem-1-standby',
    parse: jobWire.parseRequest,
    examples: {
      wait: { ...jobRequest.wait, isStandby: true },
      offer: { ...jobRequest.offer, isInTurn: true, isWithdrawn: true },
    },
  },
  {
    name: 'aem-1-leave-request',
    parse: jobWire.parseRequest,
    examples: { leave: { ...jobRequest.leave, others: [jobRequest.leave.jobId] } },
  },
  { name: 'aem-1-reply', parse: jobWire.parseReply, examples: jobReply },
  { name: 'job-events-1', parse: parseJobEvent, examples: jobEvent },
  { name: 'job-events-2', parse: parseJobEvent, examples: { eligible: { ...base, type: 'eligible' } } },
  {
    name: 'job-events-7',
    parse: parseJobEvent,
    examples: {
      custody: { ...base, type: 'custody', worker: peer, node: other, units: { '1.0': [1, 4] }, untilMs: base.atMs },
      fetched: { ...base, type: 'fetched' },
      'grants-ended': { ...base, type: 'grants-ended' },
      leased: { ...base, type: 'leased', units: [0], leaseMs: 30_000, isClosed: true },
      suspending: { ...base, type: 'suspending', isOn: true, by: peer, reason: 'by its owner' },
    },
  },
  { name: 'unit-events-1', parse: parseUnitEvent, examples: unitEvent },
  ...fleetProtocols,
  ...storageProtocols,
  ...bucketProtocols(peer),
  ...removalProtocols(peer),
  { name: 'catalog-1-command', parse: (value) => catalogCommand(value, 'command'), examples: catalogCommands },
  {
    name: 'catalog-2-command',
    parse: (value) => catalogCommand(value, 'command'),
    examples: { 'set-heir': { type: 'set-heir', ...said, member: peer, heir: other } },
  },
  {
    name: 'catalog-8-grants',
    parse: (value) => catalogCommand(value, 'command'),
    examples: {
      borrow: { type: 'borrow', ...said, loan: { ...catalogCommands.borrow.loan, scope: grantScope } },
      remove: { ...catalogCommands.remove, grantId: grantScope.id },
      'end-grant': { type: 'end-grant', ...said, end: { ...catalogCommands.borrow.loan, ends: grantScope.id } },
    },
  },
  ...mountProtocols(peer),
  { name: 'catalog-1-query', parse: (value) => catalogQuery(value, 'query'), examples: catalogQueries },
  { name: 'catalog-1-reply', parse: (value) => catalogReply(value, 'reply'), examples: catalogReplies },
]
