import { scanWire } from '../../plugins/monitor/sql/wire.ts'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  ExpressionCache,
  guestsWire,
  Live,
  applicationsWire,
  auditWire,
  nodePolicyWire,
  rosterAckWire,
  rosterWire,
  instanceWire,
  liveWire,
  loginClaimShape,
  membershipWire,
  parseTicket,
  questionWire,
  readDescriptor,
  replicaCallWire,
  replicaWire,
  samplingWire,
  seededRng,
  selectionWire,
  signJobRecord,
  formatTicket,
  type CallWire,
  type Plain,
  type Wire,
} from '../../overlay/index.ts'
import { readStoredState } from '../../overlay/discovery/stored-state.ts'
import { readPassiveView } from '../../overlay/sampling/passive-views.ts'
import { jobWire } from '../../aem/protocol/index.ts'
import { catalogCommand, catalogQuery, catalogReply } from '../../xfs/protocol/index.ts'
import { metricCopyWire } from '../../plugins/monitor/history/model/index.ts'
import { alertsWire } from '../../plugins/monitor/alerts/protocol/index.ts'
import { decode, encode } from '../../node/codec/index.ts'
import { dialBackWire } from '../../node/net/dial-back.ts'
import { linkWire } from '../../node/net/links/messages.ts'
import { candidatesWire } from '../../node/net/library/gateway.ts'
import { visibilityWire } from '../../node/net/library/visibility.ts'
import { trimWire } from '../../node/net/trim.ts'
import { CREDENTIALS_BYTES_MAX } from '../../node/net/admission/handshake.ts'
import { validateJobValue } from '../../node/net/dht/directory.ts'
import {
  ERROR_BYTES_MAX,
  FRAME_BYTES_MAX,
  decodeEnvelope,
  decodeError,
  encodeEnvelope,
} from '../../node/net/framing/envelope.ts'
import { FrameReader } from '../../node/net/framing/frame.ts'
import { JOIN_BYTES_MAX } from '../../node/net/admission/join.ts'
import { UPGRADE_BYTES_MAX } from '../../node/net/admission/upgrade-channel.ts'
import { TUNNEL_HEAD_BYTES_MAX } from '../../node/net/streams/tunnel.ts'
import { readAuthority } from '../../node/vo/check.ts'
import { drawPeerId } from '../../sim/engine/peer-ids.ts'
import { SimulatedCrypto } from '../../sim/engine/crypto.ts'
import { goldenProtocols, type GoldenProtocol } from '../golden/examples.ts'
import { loginOf } from '../overlay/roster/signers.ts'
import { holePunchWire } from '../../node/net/hole-punch.ts'

/** A parser of untrusted bytes. */

export interface Target {
  /** Identifies the target on the command line and names its corpus file. */
  readonly name: string
  /** Maximum input size. The parser itself rejects longer input. */
  readonly bytesMax: number
  /** Returns a value or throws a `RoostError`, or does so through a promise. Anything else is a bug. */
  read(bytes: Uint8Array): unknown
  /** Whether the result is a message, which must survive being encoded and parsed again. */
  readonly isMessage: boolean
  /** Whether inputs are CBOR, so that tree mutations apply. */
  readonly isTree: boolean
  /**
   * Marks human-written input. It is mutated as text and may take one second to parse. It is never saved to the corpus,
   * because some seeds are third-party files.
   */
  readonly isText?: true
  /** Marks a parser that skips what it cannot read, and so rejects nothing. */
  readonly acceptsAll?: true
  /** Valid inputs to start from. */
  readonly seeds: readonly Uint8Array[]
  /** The `Templates` channel under which a simulated grid records real messages for this target. */
  readonly channel?: string
}

/** The wire formats of all protocols. Add a new protocol here, and its examples to `test/golden/examples.ts`. */
export const WIRES: readonly (Wire<any> | CallWire<any, any>)[] = [
  samplingWire,
  membershipWire,
  selectionWire,
  guestsWire,
  questionWire,
  instanceWire,
  liveWire,
  applicationsWire,
  replicaWire,
  replicaCallWire,
  jobWire,
  metricCopyWire,
  alertsWire,
  dialBackWire,
  trimWire,
  candidatesWire,
  visibilityWire,
  linkWire,
  holePunchWire,
  scanWire,
  auditWire,
  nodePolicyWire,
  rosterWire,
  rosterAckWire,
]

/** Protocols without a `Wire`, each with the targets or tests that cover it. */
export const PROTOCOLS_WITHOUT_WIRE: Readonly<Record<string, string>> = {
  '/roost/grid/1': 'frames, envelope, error',
  '/roost/admission/2': 'admission-1',
  '/roost/join/2': 'join-1-request, join-1-reply, login-claim',
  '/roost/roster-pull/1': 'the pull and page of roster-1',
  '/roost/upgrade/1': 'upgrade-1-request, upgrade-1-compare-reply, upgrade-1-read-reply, upgrade-1-offer, statement-1',
  '/roost/tunnel/1': 'tunnel-1; the rest of the stream is opaque',
  '/roost/forward/1': 'forward-1; the rest of the stream is a libp2p connection',
  '/roost/direct/1': 'two records of plain fields; test/node/daemon/wire.e2e.test.ts sends it malformed input',
  '/roost/http/1': 'parsed by node:http; test/node/daemon/wire.e2e.test.ts sends it malformed input',
  '/roost/presence/1': 'envelope; the body is decoded and then ignored',
  '/roost/kad/1': 'parsed by kad-dht; job-record covers its values',
}

const BODY_BYTES_MAX = 1_048_576
const peer = '12D3KooWJAqFFM7mT2mVnXRYmVn5eMdUTPyQvWFfBKbDfDkNJDbX'
const crypto = new SimulatedCrypto(peer, 1)

export const TARGETS: readonly Target[] = [
  ...WIRES.flatMap((wire) => {
    const name = shortName(wire.id)
    const { id, messageBytesMax } = wire
    return 'parse' in wire
      ? [{ ...ofParse(name, messageBytesMax, wire.parse), channel: id }]
      : [
          { ...ofParse(`${name}-request`, messageBytesMax, wire.parseRequest), channel: `${id} request` },
          { ...ofParse(`${name}-reply`, messageBytesMax, wire.parseReply), channel: `${id} reply` },
        ]
  }),
  ofGolden('admission-1', CREDENTIALS_BYTES_MAX),
  ofGolden('forward-1', TUNNEL_HEAD_BYTES_MAX),
  ofGolden('tunnel-1', TUNNEL_HEAD_BYTES_MAX),
  ofGolden('join-1-request', JOIN_BYTES_MAX),
  ofGolden('join-1-reply', JOIN_BYTES_MAX),
  {
    ...ofParse('login-claim', JOIN_BYTES_MAX, (value) => loginClaimShape(value, 'claim')),
    seeds: [encode(loginOf(peer, ''))],
  },
  ...['request', 'compare-reply', 'read-reply', 'offer'].map((part) =>
    ofGolden(`upgrade-1-${part}`, UPGRADE_BYTES_MAX),
  ),
  ofGolden('mount-call-1', BODY_BYTES_MAX),
  ofGolden('statement-1', BODY_BYTES_MAX),
  ofGolden('job-events-1', BODY_BYTES_MAX),
  ofGolden('replica-entries-1', BODY_BYTES_MAX),
  ofGolden('unit-events-1', BODY_BYTES_MAX),
  ofGolden('job-log-6-command', BODY_BYTES_MAX),
  ofCatalog('command', catalogCommand),
  ofCatalog('query', catalogQuery),
  ofCatalog('reply', catalogReply),
  {
    ...ofParse('descriptor', BODY_BYTES_MAX, (value) => readDescriptor(value, 'descriptor')),
    seeds: descriptorSeeds(),
  },
  { ...ofParse('kept', BODY_BYTES_MAX, readKeptWhole), seeds: [encode(keptExample())] },
  jobRecord(),
  liveAnswer(),
  {
    name: 'envelope',
    bytesMax: FRAME_BYTES_MAX,
    read: decodeEnvelope,
    isMessage: false,
    isTree: true,
    seeds: [encodeEnvelope({ channel: '/roost/live/1', kind: 'request', id: 7, body: Uint8Array.of(0xa0) })],
  },
  {
    name: 'error',
    bytesMax: ERROR_BYTES_MAX,
    read: decodeError,
    acceptsAll: true,
    isMessage: false,
    isTree: true,
    seeds: [encode({ code: 'BUSY', message: 'later', hint: 'wait', certain: true, data: { countMax: 3 }, line: 1 })],
  },
  {
    name: 'frames',
    bytesMax: FRAME_BYTES_MAX,
    read: readFrames,
    isMessage: false,
    isTree: false,
    seeds: [Uint8Array.of(0, 0, 0, 1, 0xf6, 0, 0, 0, 2, 0x81, 0xf6)],
  },
  {
    name: 'ticket',
    bytesMax: 4_096,
    read: (bytes) => parseTicket(Buffer.from(bytes).toString('latin1')),
    isMessage: false,
    isTree: false,
    seeds: [Buffer.from(ticketExample())],
  },
  {
    name: 'certificate',
    bytesMax: CREDENTIALS_BYTES_MAX,
    read: (bytes) => void readAuthority(bytes, 1_795_000_000_000),
    isMessage: false,
    isTree: false,
    seeds: [],
  },
]

export function targetNamed(name: string): Target | undefined {
  return TARGETS.find((target) => target.name === name)
}

function shortName(wireId: string): string {
  return wireId.split('/').slice(-2).join('-')
}

function ofParse(name: string, bytesMax: number, parse: (value: unknown) => unknown): Target {
  const read = (bytes: Uint8Array): unknown => parse(decode(bytes, { bytesMax }))
  // Each later extension of a protocol has a golden file of its own.
  const goldens = goldenProtocols.filter((golden) => golden.name === name || golden.parse === parse)
  return { name, bytesMax, read, isMessage: true, isTree: true, seeds: goldens.flatMap(goldenSeeds) }
}

function ofGolden(name: string, bytesMax: number): Target {
  const golden = goldenProtocols.find((protocol) => protocol.name === name)
  if (golden === undefined) throw new Error(`test/golden/examples.ts has no ${name}`)
  return ofParse(name, bytesMax, golden.parse)
}

/** Builds the target for one kind of catalog message, with the examples of every catalog format. */
function ofCatalog(kind: string, parse: (value: unknown, path: string) => unknown): Target {
  const kindOf = (name: string): string => /-(query|reply)$/.exec(name)?.[1] ?? 'command'
  const goldens = goldenProtocols.filter(({ name }) => name.startsWith('catalog-') && kindOf(name) === kind)
  return {
    ...ofParse(`catalog-${kind}`, BODY_BYTES_MAX, (value) => parse(value, kind)),
    seeds: goldens.flatMap(goldenSeeds),
  }
}

/** Returns the encodings of the current examples and of all released ones. */
function goldenSeeds(golden: GoldenProtocol): Uint8Array[] {
  const path = join(import.meta.dirname, '../golden', `${golden.name}.tsv`)
  const stored = readFileSync(path, 'utf8')
    .trim()
    .split('\n')
    .map((line) => line.split('\t')[1]!)
  const today = Object.values(golden.examples).map((example) => Buffer.from(encode(example as Plain)).toString('hex'))
  return [...new Set([...stored, ...today])].map((hex) => new Uint8Array(Buffer.from(hex, 'hex')))
}

function descriptorSeeds(): Uint8Array[] {
  const { descriptors } = goldenProtocols.find(({ name }) => name === 'sampling-1')!.examples['shuffle'] as {
    descriptors: Plain[]
  }
  return descriptors.map((descriptor) => encode(descriptor))
}

function keptExample(): Plain {
  return { sequence: 7, reserve: [{ peer, addresses: ['/ip4/192.0.2.1/tcp/4510'] }] }
}

/** Parses saved discovery state as a daemon does at start-up. */
function readKeptWhole(value: unknown): unknown {
  const kept = readStoredState(value)
  return { ...kept, reserve: readPassiveView(kept.reserve) }
}

/** Builds the target for DHT job records. Every input is validated against the key of the seed's job. */
function jobRecord(): Target {
  const record = {
    jobId: 'ay3q9f1rhsqynccjvqhwxt5wbg',
    controllers: [peer],
    epoch: 2,
    sequence: 1_795_000_000_000,
    owner: peer,
    vo: '0123456789abcdef'.repeat(4),
  }
  const key = new TextEncoder().encode(`/roost-job/${record.jobId}`)
  return {
    name: 'job-record',
    bytesMax: 4_096,
    read: (bytes) => validateJobValue(key, bytes, { crypto, vo: record.vo }),
    isMessage: false,
    isTree: true,
    seeds: [encode(signJobRecord(record, crypto) as unknown as Plain)],
  }
}

/** Builds the target that answers a live query. Its expressions are the only code that a peer can run this way. */
function liveAnswer(): Target {
  const attributes = { Cores: 8, Os: 'LINUX', Software: ['python3', 'gcc/12.2'], Memory: 2 ** 34, gpu: true }
  const runtime = { self: peer, nowMs: 0, wallMs: 1_795_000_000_000, rng: seededRng(1), crypto }
  const live = new Live({
    runtime,
    expressions: new ExpressionCache(),
    measure: () => ({ static: attributes, dynamic: { Load: 0.5 } }),
  })
  const questions = [
    { where: 'Cores >= 8 && Memory > 1GiB', rank: 'Cores * 2 - Load' },
    { where: 'member("python3", Software) || regexp("^L.*X$", Os, "i")' },
    { where: 'ifThenElse(isUndefined(x), strcat(Os, string(Cores)) == "LINUX8", false)', rank: 'size(Software)' },
    { where: 'stringListMember("a", "a,b") && substr(Os, 1, 2) =?= "IN"', rank: 'pow(Cores, 2) % 7 ?: 1' },
    { where: '{1, 2, {3}}[2][0] == 3 && [a = 1; b = a + 1].b == 2' },
  ]
  return {
    name: 'live-answer',
    bytesMax: liveWire.messageBytesMax,
    read: (bytes) =>
      liveWire.parseReply(
        live.answer(peer, liveWire.parseRequest(decode(bytes, { bytesMax: liveWire.messageBytesMax }))),
      ),
    isMessage: false,
    isTree: true,
    seeds: questions.map((question) => encode(question)),
  }
}

/** Parses the input both at once and in small chunks, and checks that the frames are the same. */
function readFrames(bytes: Uint8Array): unknown {
  const whole = framesOf(bytes, Math.max(1, bytes.length))
  const split = framesOf(bytes, bytes.length > 1_000 ? 97 : 1)
  if (whole.toString() !== split.toString()) throw new Error('frames depend on how they were split')
  return whole.length
}

function framesOf(bytes: Uint8Array, chunkBytes: number): Uint8Array[] {
  const reader = new FrameReader(FRAME_BYTES_MAX)
  const frames: Uint8Array[] = []
  for (let start = 0; start < bytes.length; start += chunkBytes)
    reader.push(bytes.subarray(start, start + chunkBytes), (frame) => frames.push(frame.slice()))
  return frames
}

function ticketExample(): string {
  const id = drawPeerId(seededRng(5))
  return formatTicket({
    name: 'home',
    fingerprint: '0123456789abcdef'.repeat(4),
    secret: new Uint8Array(16),
    expiresAtMs: 1_795_000_000_000,
    addresses: [`/ip4/192.0.2.1/tcp/4510/p2p/${id}`],
  })
}
