import { shellWord } from '../overlay/error/index.ts'
import { type Codec, Simulation } from './engine/index.ts'
import { moduleFileOf } from './modules.ts'
import { drawsFor } from './population/index.ts'
import type { DiscoveryProtocol } from './protocols/index.ts'
import { assumptionsOf } from './scenario/assumptions.ts'
import { userFailure } from './scenario/custom.ts'
import type { Scenario, Sections } from './scenario/index.ts'
import { nonFiniteWarnings } from './report/index.ts'
import { resultWarnings } from './scenario/warnings.ts'
import { type GivenSettings, type ReadSettings, readSettings, SETTING_NAMES, settingsInForce } from './settings.ts'

export interface PlayOptions {
  readonly nodesCount: number
  readonly seed: number
  /**
   * How messages are passed: by reference (`plain`); measured, frozen and validated (`strict`); or encoded by a codec.
   */
  readonly codecMode: 'plain' | 'strict' | Codec
  /** Settings as typed on the command line. The scenario's defaults apply to the rest. */
  readonly given: GivenSettings
  /** The protocol that `given.protocol` names, if a script supplies it as an object. */
  readonly protocol?: DiscoveryProtocol | undefined
  /** The result of `readSettings`, if the caller has already validated the run. */
  readonly read?: ReadSettings
  progress(text: string): void
}

/** The result of one run. `--json` prints it with the sections moved to the top level. */
export interface Report {
  readonly scenario: string
  readonly seed: number
  readonly nodes: number
  /** The number of cycles measured, if the scenario has cycles. */
  readonly cycles?: number
  /** The effective settings, including defaults. */
  readonly settings: GivenSettings
  readonly replay: string
  /** The real time that the run took. */
  readonly wallMs: number
  readonly cpuMs: number
  readonly peakRssBytes: number
  /** The virtual time that passed. */
  readonly virtualMs: number
  readonly events: number
  readonly traceHash: string
  /** Why the results may mislead: parts of the experiment that were empty, and doubtful input. */
  readonly warnings?: readonly string[]
  /** The help that the simulated grid got, and that a real one would not. */
  readonly assumptions?: readonly string[]
  readonly sections: Sections
}

/** Runs a scenario. Rejects with `USAGE` for invalid settings, and `SIMULATION_VIOLATION` if an invariant fails. */
export async function play(scenario: Scenario, options: PlayOptions): Promise<Report> {
  if (scenario.delegate) return scenario.delegate(options)
  const { nodesCount, seed, codecMode, given, progress } = options
  const replay = replayLine(scenario.name, options)
  const { settings, network, warnings: early } = options.read ?? readSettings(scenario, given, options)
  progress(`replay: ${replay}`)
  if (settings.reuse?.obstacle) progress(`--reuse has no effect with ${settings.reuse.obstacle}`)
  for (const warning of early) progress(`warning: ${warning}`)
  const checks: (() => string | false)[] = []
  const simulation = new Simulation({ seed, replay, codecMode, ...network })
  const startedMs = performance.now()
  const usesModule = [scenario.name, given.protocol ?? ''].some((name) => moduleFileOf(name) !== undefined)
  const cpuBefore = process.cpuUsage()
  const samples = drawsFor(seed, 'story')
  const sections = await scenario
    .play({ simulation, nodesCount, settings, network, samples, progress, warnIf: (check) => void checks.push(check) })
    .catch((thrown: unknown) => {
      throw usesModule ? userFailure(thrown, replay) : thrown
    })
  const cpu = process.cpuUsage(cpuBefore)
  const late = [
    ...checks.flatMap((check) => check() || []),
    ...resultWarnings(sections, settings),
    ...(usesModule ? nonFiniteWarnings(sections) : []),
  ]
  for (const warning of late) progress(`warning: ${warning}`)
  return {
    scenario: scenario.name,
    seed,
    nodes: nodesCount,
    ...(settings.cycles !== undefined && { cycles: settings.cycles }),
    settings: settingsInForce(scenario, given),
    replay,
    wallMs: Math.round(performance.now() - startedMs),
    cpuMs: Math.round((cpu.user + cpu.system) / 1_000),
    peakRssBytes: process.resourceUsage().maxRSS * RSS_UNIT_BYTES,
    virtualMs: simulation.nowMs,
    events: simulation.counts.events,
    traceHash: simulation.traceHash,
    warnings: [...early, ...late],
    assumptions: assumptionsOf(scenario, settingsInForce(scenario, given)),
    sections,
  }
}

/** Returns the command line that reproduces a run. */
export function replayLine(
  name: string,
  {
    nodesCount,
    seed,
    codecMode,
    given,
  }: Pick<PlayOptions, 'nodesCount' | 'seed' | 'given'> & { readonly codecMode: string | Codec },
): string {
  const set = SETTING_NAMES.filter((setting) => given[setting] !== undefined).map(
    (setting) => ` --${setting} ${shellWord(given[setting]!)}`,
  )
  const how = codecMode === 'plain' ? '' : codecMode === 'strict' ? ' --strict' : ' --codec'
  return `roost sim run ${shellWord(name)} --nodes ${nodesCount} --seed ${seed}${set.join('')}${how}`
}

/** The unit of `maxRSS`: `getrusage` reports peak memory in KiB. */
const RSS_UNIT_BYTES = 1_024
