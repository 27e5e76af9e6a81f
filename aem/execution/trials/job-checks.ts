import { lookup } from 'node:dns/promises'
import type { PluginCheck } from '../../../overlay/contract/index.ts'
import { bytesText } from '../../protocol/index.ts'
import { SCRIPTS } from '../scripts/index.ts'
import { isTrialIsolated, runTrial, type TrialHost } from './trial.ts'

/** The output of scripts/check-job.sh. */
type Findings = Partial<Record<'uid' | 'user' | 'variable' | 'address' | 'files' | 'shared' | 'done', string>>

const MIB = 1024 ** 2
/** More than Docker's default of 64 MiB, on which PyTorch's data loaders fail. */
const SHARED_MIB = 80
const MEMORY_LIMIT_BYTES = 64 * MIB

/** Reports what another member's job finds on this machine. */
export async function checkJobs(host: TrialHost, hostName: string): Promise<PluginCheck[]> {
  const run = ['/bin/sh', '-c', SCRIPTS['check-job.sh'], 'roost-doctor', hostName, String(SHARED_MIB)]
  const { stdout, ending } = await runTrial(host, { run }).catch(({ message }: Error) => ({
    stdout: '',
    ending: message,
  }))
  const found: Findings = Object.fromEntries(stdout.split('\n').map((line) => line.split('=')))
  if (!found.done)
    return [
      {
        name: 'test job',
        state: 'failed',
        detail: `another member's job cannot run here: ${ending}`,
        hint: 'see `roost node isolation`',
      },
    ]
  const how = isTrialIsolated(host.capabilities) ? 'in isolation' : 'without isolation'
  return [
    { name: 'test job', state: 'ok', detail: `ran as another member, ${how}` },
    checkUser(found),
    await checkDns(found, hostName),
    await checkLimits(found, host),
    checkSharedMemory(found),
  ]
}

function checkUser({ uid, user, variable }: Findings): PluginCheck {
  const name = 'job user name'
  if (user && variable) return { name, state: 'ok', detail: `${user} (uid ${uid})` }
  const detail = `${user ? 'USER is empty' : `uid ${uid} has no passwd entry`}, which breaks programs such as PyTorch`
  return {
    name,
    state: 'failed',
    detail,
    hint: "check that /etc/passwd is a regular file, and that the daemon's user has a name",
  }
}

async function checkDns({ address }: Findings, hostName: string): Promise<PluginCheck> {
  const name = 'job DNS'
  if (address) return { name, state: 'ok', detail: `${hostName} resolves to ${address}` }
  // Either can be intended, so neither is a failure.
  return lookup(hostName).then(
    () => ({
      name,
      state: 'warning',
      detail: `this machine resolves ${hostName}, but a job cannot`,
      hint: 'check that `roost node isolation` gives jobs a network, and that /etc/resolv.conf lists a name server',
    }),
    () => ({
      name,
      state: 'warning',
      detail: `neither a job nor this machine resolves ${hostName}`,
      hint: 'if this network has no public DNS, choose a local name with --resolve',
    }),
  )
}

/** Runs a job that takes twice its memory limit, and keeps it long enough to be noticed without a cgroup. */
async function checkLimits({ files }: Findings, host: TrialHost): Promise<PluginCheck> {
  const name = 'job limits'
  const run = ['perl', '-e', '$_ = "x"; $_ x= shift; sleep 20', String(2 * MEMORY_LIMIT_BYTES)]
  const { exit, ending } = await runTrial(host, { run, limits: { memoryBytes: MEMORY_LIMIT_BYTES } })
  if (exit.kind === 'oom' || /out of memory/i.test(ending))
    return { name, state: 'ok', detail: `a job over its memory limit is stopped; open files: ${files}` }
  const detail = `a job that asked for twice its memory limit was not stopped for that: ${ending}`
  return { name, state: 'warning', detail, hint: 'install Perl, and run `roost service install` to get cgroups' }
}

function checkSharedMemory({ shared }: Findings): PluginCheck {
  const name = 'job shared memory'
  if (shared) return { name, state: 'ok', detail: `/dev/shm is writable and holds ${bytesText(Number(shared) * 1024)}` }
  const detail = `a job cannot write ${SHARED_MIB} MiB to /dev/shm`
  return { name, state: 'failed', detail, hint: 'enlarge /dev/shm, or lend more memory with `roost node offer`' }
}
