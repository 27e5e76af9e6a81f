import { existsSync, lstatSync, readFileSync } from 'node:fs'
import type { Plugin, PluginCheck } from '../overlay/contract/index.ts'
import type { submitFromDirectory } from './commands/index.ts'

const CACHES =
  /^(?:images|images-blobs|environments|caches|kerberos|units\/spare|(?:units|batch)\/[^/]+\/(?:tmp|view)\/.*)$/s
const UNIT = /^(?:units|batch)\/\w+\.\d+\.\d+[^/]*$/

/** The job plugin. Its service and its commands are loaded on demand. */
export const plugin: Plugin = {
  name: 'aem',
  version: '1',
  needs: [],
  uses: ['files'],
  provides: ['roost.mail', 'roost.job-tables', 'roost.unit-meters', 'roost.workload', 'roost.member-jobs'],
  settings: [
    'accounts',
    'applications',
    'batch',
    ...['system', 'partition', 'account', 'directory', 'options'].map((key) => `batch.${key}`),
    'caches',
    'checkpoints',
    'copies',
    'cores',
    'dedicated',
    'disk',
    'environments',
    'folders',
    'freeze',
    'gpus',
    'grace',
    'hideGpus',
    'testGpus',
    'unusedGpu',
    'images',
    'isolation',
    ...['enabled', 'network', 'proxy', 'read', 'write', 'ports', 'addresses'].map((key) => `isolation.${key}`),
    'keep',
    'kerberos',
    ...['members', 'config', 'lifetime'].map((key) => `kerberos.${key}`),
    'lease',
    'ledger',
    'mail',
    'memoryBytes',
    'mounts',
    'preempt',
    'requireBackup',
    'resultBackup',
    'resultStore',
    'shared',
    'uris',
    'users',
  ],
  data: {
    isSkipped: (name, path) => CACHES.test(name) || (UNIT.test(name) && isRunning(path)),
    foreign: ['units', 'batch', 'images', 'environments', 'caches'],
    databases: ['database'],
    ownerSettings: ['isolation.json'],
  },
  isolationRoute: '/isolation',
  unitsRoute: '/top/nodes',
  commands: {
    words: {
      submit: 'submit a job file without waiting for it',
      job: 'hold, suspend, change or checkpoint jobs',
      run: 'run a command on the grid',
      rerun: 'run a job again, or only its failed elements',
      ps: 'list jobs',
      show: "show a job's units, attempts and events",
      why: 'explain why a job is not running',
      top: 'show the current load of machines and units',
      usage: 'report the resources used by finished units',
      events: "print a job's events",
      logs: "print a job's output",
      wait: 'wait for jobs to finish',
      get: 'list or download the files that a job wrote',
      diff: 'show how two runs differ, or a run and your folder',
      origin: 'name the run that wrote a file, and say whether its inputs have changed since',
      exec: 'run a command or a shell inside a running unit',
      ssh: 'connect ssh, scp or VS Code to a running job, as a ProxyCommand',
      tes: 'serve the GA4GH Task Execution Service API to workflow engines',
      cancel: "cancel your jobs, or any member's if you are an admin",
      hold: 'prevent queued jobs from starting',
      release: 'allow held jobs to start',
      suspend: 'suspend running jobs',
      resume: 'resume suspended jobs',
      requeue: 'stop running jobs and queue them again',
      signal: 'send a signal to a running job',
      event: 'send a custom event to a job',
      resize: 'add units to a running job or remove some',
      checkpoint: 'checkpoint running jobs without stopping them',
      migrate: 'checkpoint a job and resume it on other nodes',
      restart: 'restart a job from a checkpoint',
      attach: 'manage a local process as a job',
      forgive: 'show or clear the node blocklist',
      reserve: 'reserve nodes in advance',
      slurm: "use the grid through Slurm's commands",
    },
    load: async () => (await import('./commands/index.ts')).commands,
    trials: async ({ fetch }) => {
      const response = await fetch('http://roost/aem/kerberos/test', { method: 'POST' })
      return response.ok ? ((await response.json()) as { readonly checks: readonly PluginCheck[] }).checks : []
    },
  },
  consoleActions: async () => (await import('./commands/index.ts')).consoleActions,
  plainRoutes: async () => (await import('./commands/v1/index.ts')).plainRoutes(),
  routeTable: async () => (await import('./service/routes/index.ts')).JOB_ROUTES,
  formats: async () => (await import('./service/index.ts')).JOB_PLUGIN_ATTRIBUTES,
  start: async (host) => (await import('./service/index.ts')).startJobs(host),
}

/**
 * Returns whether a unit's directory has no exit record, and its shim is not known to be dead. Such a unit cannot be
 * restored, and could swap its directories for links during a backup.
 */
function isRunning(unit: string): boolean {
  if (!lstatSync(unit).isDirectory() || existsSync(`${unit}/dead`)) return false
  return readFileSync(`${unit}/exit`, 'utf8').trim() === ''
}

/** Loads the CLI's submission code for the client library. */
export async function loadSubmitJob(): Promise<typeof submitFromDirectory> {
  return (await import('./commands/index.ts')).submitFromDirectory
}

/** Returns this process's activated environment as a value for `env-from`, for the client library. */
export async function findActiveEnvironment(): Promise<string | undefined> {
  return (await import('./commands/index.ts')).activeReference(process.env)
}

export type { DownloadReply, DownloadRequest, JobFiles, SubmitReply } from './commands/v1/index.ts'
export type { Comparison, FileOrigin, Job, JobApp, JobList, Why } from './service/index.ts'
export type { JobAction, JobEvent } from './protocol/index.ts'
