import type { PeerId } from '../env/index.ts'
import { weightOf } from './offences.ts'

export interface ScoreOptions {
  /** The score at which a peer is banned. */
  readonly scoreMax: number
  /** The half-life of a score. The defaults tolerate a sustained penalty of just over 1 per second. */
  readonly halfLifeMs: number
  /** The length of the first ban. Each further ban doubles, up to `banMsMax`. */
  readonly cutOffMsMin: number
  readonly cutOffMsMax: number
  /** After a ban ends, one earlier ban is forgotten per this interval. */
  readonly strikeMs: number
  /** The limit on tracked peers. The least recently penalised is evicted first, and banned peers last. */
  readonly peerCountMax: number
}

export const SCORE_DEFAULTS: ScoreOptions = {
  scoreMax: 100,
  halfLifeMs: 60_000,
  cutOffMsMin: 60_000,
  cutOffMsMax: 3_600_000,
  strikeMs: 3_600_000,
  peerCountMax: 1_024,
}

/** A temporary ban of a peer. */
export interface CutOff {
  readonly peer: PeerId
  /** The protocol and reason with the highest penalty, for display. */
  readonly reason: string
  /** Monotonic time. */
  readonly sinceMs: number
  readonly untilMs: number
  /** The number of recent bans, including this one. */
  readonly strikeCount: number
}

interface Standing {
  /** As of `atMs`. */
  score: number
  atMs: number
  /** The score by protocol and reason, as of `atMs`. */
  readonly parts: Map<string, number>
  cutOff: CutOff | undefined
  strikeCount: number
}

/**
 * Scores and bans misbehaving peers. Each rejected message adds to a decaying score. At the limit the peer is banned,
 * first for a minute and then for longer each time. Scores are never shared, because false reports could get honest
 * nodes banned.
 */
export class PeerScores {
  readonly #options: ScoreOptions
  /** Least recently penalised first. */
  readonly #standings = new Map<PeerId, Standing>()

  constructor(options: Partial<ScoreOptions> = {}) {
    this.#options = { ...SCORE_DEFAULTS, ...options }
  }

  get count(): number {
    return this.#standings.size
  }

  /** Penalises a peer and returns the ban that this triggers, if any. A banned peer is not penalised further. */
  note(
    peer: PeerId,
    refusal: { readonly protocol: string; readonly reason: string },
    nowMs: number,
  ): CutOff | undefined {
    const weight = weightOf(refusal.reason)
    if (weight === 0) return undefined
    const standing = this.#standingOf(peer, nowMs)
    if (this.#isCutOff(standing, nowMs)) return undefined
    this.#fade(standing, nowMs)
    const part = `${refusal.protocol} ${refusal.reason}`
    standing.score += weight
    if (standing.parts.has(part) || standing.parts.size < PARTS_COUNT_MAX)
      standing.parts.set(part, (standing.parts.get(part) ?? 0) + weight)
    return standing.score < this.#options.scoreMax ? undefined : this.#cutOff(peer, standing, nowMs)
  }

  scoreOf(peer: PeerId, nowMs: number): number {
    const standing = this.#standings.get(peer)
    return standing === undefined ? 0 : standing.score * this.#shareLeft(standing, nowMs)
  }

  /** Returns a peer's active ban, if any. */
  cutOffOf(peer: PeerId, nowMs: number): CutOff | undefined {
    const standing = this.#standings.get(peer)
    return standing !== undefined && this.#isCutOff(standing, nowMs) ? standing.cutOff : undefined
  }

  cutOffs(nowMs: number): readonly CutOff[] {
    return [...this.#standings.values()].flatMap((standing) =>
      this.#isCutOff(standing, nowMs) ? [standing.cutOff!] : [],
    )
  }

  #cutOff(peer: PeerId, standing: Standing, nowMs: number): CutOff {
    const { cutOffMsMin, cutOffMsMax, strikeMs } = this.#options
    const restMs = standing.cutOff === undefined ? 0 : nowMs - standing.cutOff.untilMs
    const strikeCount = Math.max(0, standing.strikeCount - Math.floor(restMs / strikeMs)) + 1
    const lastMs = Math.min(cutOffMsMax, cutOffMsMin * 2 ** (strikeCount - 1))
    const [reason] = [...standing.parts].reduce((most, part) => (part[1] > most[1] ? part : most))
    const cutOff = { peer, reason, sinceMs: nowMs, untilMs: nowMs + lastMs, strikeCount }
    // Reset the score but keep the strike count.
    Object.assign(standing, { cutOff, strikeCount, score: 0 })
    standing.parts.clear()
    return cutOff
  }

  #isCutOff({ cutOff }: Standing, nowMs: number): boolean {
    return cutOff !== undefined && nowMs < cutOff.untilMs
  }

  #fade(standing: Standing, nowMs: number): void {
    const share = this.#shareLeft(standing, nowMs)
    standing.score *= share
    standing.atMs = nowMs
    for (const [part, weight] of standing.parts) standing.parts.set(part, weight * share)
  }

  #shareLeft({ atMs }: Standing, nowMs: number): number {
    return 0.5 ** ((nowMs - atMs) / this.#options.halfLifeMs)
  }

  #standingOf(peer: PeerId, nowMs: number): Standing {
    const known = this.#standings.get(peer)
    this.#standings.delete(peer)
    if (known === undefined && this.#standings.size >= this.#options.peerCountMax) this.#forgetOne(nowMs)
    const standing = known ?? { score: 0, atMs: nowMs, parts: new Map(), cutOff: undefined, strikeCount: 0 }
    this.#standings.set(peer, standing)
    return standing
  }

  #forgetOne(nowMs: number): void {
    let oldest: PeerId | undefined
    for (const [peer, standing] of this.#standings) {
      oldest ??= peer
      if (this.#isCutOff(standing, nowMs)) continue
      oldest = peer
      break
    }
    if (oldest !== undefined) this.#standings.delete(oldest)
  }
}

/** The limit on distinct reasons tracked per peer. Further ones still add to the score. */
const PARTS_COUNT_MAX = 16
