import { Simulation } from '../../engine/index.ts'
import { CYCLE_MS } from '../phases/cycles.ts'
import { LAB_ASSUMPTIONS } from '../assumptions.ts'
import type { Scenario, Section } from '../scenario.ts'
import { drawDays, drawNight } from './calendar.ts'
import type { Host, LabOptions } from './lab-grid.ts'
import { LabRun } from './lab-run.ts'

const OFFLINE_RESULTS = ['samples', 'servedTimeShare', 'promptTimeShare']

/**
 * Three days in a lab, under the current policy and under baselines. Only the calendar and the jobs are compressed.
 * The protocols keep their timeouts, so each failover and each gap between two copies of a job's files weighs more than
 * in real time.
 */
export const lab: Scenario = {
  name: 'lab',
  summary: 'servers, desktops and laptops share jobs and files for three days; measures time served and job delays',
  nodes: { min: 2, max: 24, default: 8 },
  settings: { cycles: '720', shape: 'mixed', latency: 'uniform:1-10' },
  assumptions: LAB_ASSUMPTIONS,
  async play({ simulation, nodesCount, settings, network, samples, progress }) {
    const shape = settings.shape!
    const calendar = drawDays(samples, shape, nodesCount, settings.cycles! * CYCLE_MS)
    const replay = (how: string, options: LabOptions, days = calendar): Promise<Section> => {
      progress(`the same days ${how}`)
      return new LabRun(new Simulation({ seed: simulation.seed, ...network }), days, options).play()
    }
    progress(`three days with ${calendar.jobs.length} long jobs on ${nodesCount} machines`)
    const replayOffline = async (): Promise<Section> => {
      const filesOnly = { ...calendar, jobs: [], requests: calendar.requests.filter(({ kind }) => kind === 'file') }
      const results = await replay('on an offline volume', { allowsOffline: true }, filesOnly)
      return Object.fromEntries(OFFLINE_RESULTS.map((name) => [name, results[name]!]))
    }
    const hasServer = calendar.machines.some(({ role }) => role === 'server')
    const run = new LabRun(simulation, calendar)
    return {
      lab: await run.play(),
      ...(!hasServer && { offline: await replayOffline() }),
      fixedMajority: await replay('with fixed majorities', { hasFixedVotes: true }),
      ...(shape === 'mixed' && { oldPolicy: await replay('under the old policy', { isOldPolicy: true }) }),
      calendar: { speedup: calendar.speedup, ...describeGuesses(run.grid.hosts) },
    }
  },
}

/** The short form of `lab`, for searching seeds. */
export const labNight: Scenario = {
  name: 'lab-night',
  summary: 'a random lab of up to --nodes machines loses them in every way; checks jobs and files',
  nodes: { min: 2, max: 24, default: 4 },
  settings: { cycles: '30', latency: 'uniform:1-10' },
  assumptions: LAB_ASSUMPTIONS,
  async play({ simulation, nodesCount, settings, samples }) {
    return { lab: await new LabRun(simulation, drawNight(samples, nodesCount, settings.cycles! * CYCLE_MS)).play() }
  },
}

/** Describes the machines about which their daemons at first guessed wrongly or knew nothing. */
function describeGuesses(hosts: readonly Host[]): Section {
  const isWrong = ({ role }: Host, kind: Host['firstKind']): boolean =>
    kind === (role === 'server' ? 'sometimes' : 'always')
  const odd = hosts.filter((host) => host.firstKind === 'unknown' || isWrong(host, host.firstKind))
  return {
    wrongGuesses: hosts.filter((host) => isWrong(host, host.firstKind)).length,
    unknownMachines: hosts.filter(({ firstKind }) => firstKind === 'unknown').length,
    misjudged: odd.map(({ role, firstKind }) => `a ${role} as ${firstKind}`).join(', '),
  }
}
