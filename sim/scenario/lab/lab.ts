import { Simulation } from '../../engine/index.ts'
import { CYCLE_MS } from '../phases/cycles.ts'
import type { Scenario } from '../scenario.ts'
import { drawDays, drawNight } from './calendar.ts'
import { LabRun } from './lab-run.ts'

/**
 * Three days in a lab, under the current policy and under the old one. Only the calendar and the jobs are compressed.
 * The protocols keep their timeouts, so each failover and each gap between two copies of a job's files weighs more than
 * in real time.
 */
export const lab: Scenario = {
  name: 'lab',
  summary: 'servers, desktops and laptops share jobs and files for three days; measures useful work and availability',
  nodes: { min: 2, max: 24, default: 8 },
  settings: { cycles: '720', latency: 'uniform:1-10' },
  async play({ simulation, nodesCount, settings, network, samples, progress }) {
    const calendar = drawDays(samples, nodesCount, settings.cycles! * CYCLE_MS)
    progress(`three days with ${calendar.jobs.length} long jobs on ${nodesCount} machines`)
    const current = await new LabRun(simulation, calendar).play()
    progress('the same days under the old policy')
    const baseline = new Simulation({ seed: simulation.seed, ...network })
    return { lab: current, oldPolicy: await new LabRun(baseline, calendar, { isOldPolicy: true }).play() }
  },
}

/** The short form of `lab`, for searching seeds. */
export const labNight: Scenario = {
  name: 'lab-night',
  summary: 'a random lab of up to --nodes machines loses them in every way; checks jobs and files',
  nodes: { min: 2, max: 24, default: 4 },
  settings: { cycles: '30', latency: 'uniform:1-10' },
  async play({ simulation, nodesCount, settings, samples }) {
    return { lab: await new LabRun(simulation, drawNight(samples, nodesCount, settings.cycles! * CYCLE_MS)).play() }
  },
}
