import type { Plugin } from '../overlay/contract/index.ts'
import type { submitJob } from './commands/index.ts'

/** Jobs. What it runs on and what its commands do are loaded when they are asked for. */
export const plugin: Plugin = {
  name: 'aem',
  version: '1',
  needs: [],
  uses: ['files'],
  provides: [],
  settings: [
    'batch',
    'checkpoints',
    'copies',
    'cores',
    'disk',
    'images',
    'keep',
    'lease',
    'mail',
    'memoryBytes',
    'preempt',
    'users',
  ],
  commands: {
    words: {
      submit: 'submit a job file, and go on',
      job: 'write a job file in another format',
      run: 'run a command on the grid: wait for it, show its output, exit as it does',
      ps: 'list jobs',
      show: 'show a job, its units, its attempts and what happened to it',
      why: 'say why a job does not run: what stands in the way at each node',
      top: 'show how machines and the units on them do at this moment',
      usage: 'sum up what jobs have used, once their units have ended',
      logs: "print what a job's units wrote",
      events: 'print what happened to a job',
      wait: 'wait until jobs have ended',
      exec: 'run a command where a unit of a job runs',
      cancel: 'cancel jobs',
      hold: 'keep waiting jobs from starting',
      release: 'let held jobs start',
      suspend: 'have running jobs stand still',
      resume: 'let suspended jobs go on',
      signal: 'send a signal to the units of a running job',
      event: 'send an event to the programs of a job',
      resize: 'give a running job more units, or fewer',
      checkpoint: 'save running jobs, so that they can go on from there',
      migrate: 'save a running job, and have it go on with that on other nodes',
      restart: 'have a job begin anew with a checkpoint',
      attach: 'make a process of this machine a job',
      forgive: 'give jobs again to a node where others have failed; or show which are avoided',
      get: 'fetch output files of a job',
      reserve: 'reserve nodes for a time to come',
    },
    load: async () => (await import('./commands/index.ts')).commands,
  },
  start: async (host) => (await import('./service/index.ts')).startJobs(host),
}

/** Loads the CLI's submission code for the client library. */
export async function loadSubmitJob(): Promise<typeof submitJob> {
  return (await import('./commands/index.ts')).submitJob
}

export type { Job, JobApp } from './service/index.ts'
export type { JobAction } from './protocol/index.ts'
