// A baseline for the simulator in which every node knows every other. Each node pings its successor in the order of
// ids. Joins and deaths are sent to all, and nodes compare checksums of their tables to repair what they missed.
//   roost sim run churn --nodes 1000 --churn 0.01 --protocol ./bench/peers/full-membership.mjs
import { defineProtocol, messageWire } from 'roost-grid/sim'

const wire = messageWire('/everyone/1')
/** Pads a message to the size that it would have if it were signed. */
const SIGNATURE = new Uint8Array(100)
const BUCKETS_COUNT = 127
const SPARE_CANDIDATES_COUNT = 3
const hashes = new Map()

export default defineProtocol({ name: 'everyone', setup: () => ({ startNode }) })

function startNode({ host, profile, seeds, matches, confirm }) {
  const table = new Map()
  const dead = new Set()
  const own = { profile, signature: SIGNATURE }
  const sums = Array.from({ length: BUCKETS_COUNT }, () => 0)
  let hasTable = seeds.length === 0
  let round = 0
  let pinged

  function toggle(peer) {
    sums[bucketOf(peer)] ^= hashOf(peer) >>> 16
  }

  function learn(entry, shouldGreet) {
    const { peer } = entry.profile
    if (table.has(peer) || dead.has(peer)) return
    table.set(peer, entry)
    toggle(peer)
    if (shouldGreet) env.send(peer, { type: 'hello', entry: own })
  }

  function drop(peer) {
    if (table.has(peer)) toggle(peer)
    table.delete(peer)
    dead.add(peer)
  }

  function sendDifferences(to, theirs) {
    if (theirs.every((sum, bucket) => sum === sums[bucket])) return
    const differs = (peer) => theirs[bucketOf(peer)] !== sums[bucketOf(peer)]
    const entries = [...table.values()].filter((entry) => differs(entry.profile.peer))
    env.send(to, { type: 'list', entries, dead: [...dead].filter(differs) })
  }

  function receive(from, message) {
    const { type } = message
    if (type === 'join' && hasTable) env.send(from, { type: 'list', entries: [...table.values()], dead: [] })
    else if (type === 'sums') sendDifferences(from, message.sums)
    else if (type === 'hello') learn(message.entry, false)
    else if (type === 'ping') env.send(from, { type: 'pong' })
    else if (type === 'pong') pinged = undefined
    else if (type === 'dead') drop(message.peer)
    else if (type === 'list') {
      hasTable = true
      for (const peer of message.dead) drop(peer)
      for (const entry of message.entries) learn(entry, true)
    }
  }

  function wake() {
    env.wakeAfter(hasTable ? 2000 : 500, 'round')
    const pick = (peers) => peers[env.rng.below(peers.length)]
    if (!hasTable) return env.send(pick(seeds), { type: 'join' })
    const others = [...table.keys()].filter((peer) => peer !== env.self && peer !== pinged).sort()
    if (table.has(pinged)) {
      drop(pinged)
      for (const peer of others) env.send(peer, { type: 'dead', peer: pinged, signature: SIGNATURE })
    }
    if (others.length === 0) return
    round++
    if (round <= 3 || round % 5 === 0) env.send(pick(others), { type: 'sums', sums: [...sums] })
    pinged = others.find((peer) => peer > env.self) ?? others[0]
    env.send(pinged, { type: 'ping' })
  }

  async function find({ where, count }) {
    const matching = [...table.keys()].filter((peer) => matches(where, table.get(peer).profile.attributes))
    const candidates = matching.slice(0, count + SPARE_CANDIDATES_COUNT)
    const confirmed = await Promise.all(candidates.map((peer) => confirm(peer, where)))
    const peers = candidates.filter((_, index) => confirmed[index]).slice(0, count)
    return { peers, contactCount: 0, checkCount: candidates.length, roundTripCount: 1 }
  }

  learn(own, false)
  const env = host.mount(wire, { start: (started) => started.wakeAfter(1, 'round'), receive, wake }, () => {})
  return { storedCount: () => table.size, find }
}

function bucketOf(peer) {
  return hashOf(peer) % BUCKETS_COUNT
}

function hashOf(peer) {
  const step = (hash, character) => (Math.imul(hash, 31) + character.charCodeAt(0)) >>> 0
  if (!hashes.has(peer)) hashes.set(peer, [...peer].reduce(step, 7))
  return hashes.get(peer)
}
