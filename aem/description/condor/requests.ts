import type { Plain } from '../../../overlay/index.ts'
import type { Origin } from '../draft.ts'
import { CLUSTER, type Setting } from './macros.ts'
import type { Reading } from './statements.ts'

/** A native field of one job. The field `where` can occur several times. */
export interface Request {
  readonly path: readonly [string, ...string[]]
  readonly value: Plain
  readonly origin: Origin
}

/** HTCondor's machine attributes in terms of roost's. It counts memory in MiB and disk space in KiB. */
const MACHINE_ATTRIBUTES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    'memory totalmemory detectedmemory': '(Memory / 1MiB)',
    'disk totaldisk': '(Disk / 1KiB)',
    'cpus totalcpus detectedcpus': 'Cores',
    'gpus totalgpus': 'Gpus',
    'machine name': 'Name',
    opsys: 'Os',
    arch: '(Arch == "x86_64" ? "X86_64" : Arch == "x86_32" ? "INTEL" : ArmBits =?= 64 ? "aarch64" : Arch)',
    mips: 'CpuSpeed',
    kflops: '(CpuSpeed * 1000)',
    'loadavg totalloadavg': 'Load',
    'hasdocker hascontainer': 'Containers',
    hasfiletransfer: 'true',
    'devicename cudadevicename gpus_devicename': 'GpuModel',
    'globalmemorymb cudaglobalmemorymb gpus_globalmemorymb': '(GpuMemory / 1MiB)',
  }).flatMap(([names, expression]) => names.split(' ').map((name) => [name, expression] as const)),
)

const MAIL_EVENTS: ReadonlyMap<string, string> = new Map(
  Object.entries({ always: 'end', complete: 'end', error: 'fail', start: 'begin' }),
)
const UNIVERSES = ['vanilla', 'container', 'docker', 'parallel']

/** Returns the resources, requirements and policies of the current job. */
export function requestsOf(reading: Reading): Request[] {
  const { draft, macros } = reading
  const requests: Request[] = []
  const read = (names: string, path: Request['path'], convert: (setting: Setting) => Plain | undefined): void =>
    void draft.attempt(() => {
      const setting = macros.get(...names.split(' '))
      const value = setting && convert(setting)
      if (setting && value !== undefined) requests.push({ path, value, origin: setting.origin })
    })
  const count = (setting: Setting): number => Math.ceil(macros.numberOf(setting))
  const bytes = (setting: Setting, unit = 'M'): number => {
    const [, value = setting.value, letter = unit] = /^([\d.]+)\s*([KMGT])(?:i?B)?$/i.exec(setting.value) ?? []
    return Math.ceil(macros.numberOf({ ...setting, value }) * 1024 ** ('KMGT'.indexOf(letter.toUpperCase()) + 1))
  }
  const condition = ({ value, origin }: Setting): string =>
    value.replaceAll(
      /"(?:\\.|[^"\\])*"|\b(?:(target|other|my)\.)?([a-z_]\w*)\b(?!\s*\()/gi,
      (all, scope?: string, name?: string) => {
        if (name === undefined || /^(true|false|undefined|error|is|isnt)$/i.test(name)) return all
        const key = name.toLowerCase()
        const own = /^[to]/i.test(scope ?? '')
          ? undefined
          : macros.get(key.replace(/^(request)?/, (start) => (start ? 'request_' : '+')))
        if (own && key === 'requestmemory') return String(bytes(own) / 2 ** 20)
        if (own) return key === 'requestdisk' ? String(bytes(own, 'K') / 1024) : `(${own.value})`
        if (!MACHINE_ATTRIBUTES.has(key))
          draft.note(origin, `\`${name}\` is undefined unless a node has an attribute or label with this name`)
        return MACHINE_ATTRIBUTES.get(key) ?? name
      },
    )
  read('universe', ['nodes'], ({ value, origin }) => {
    if (/^(local|scheduler|standard)$/i.test(value)) draft.note(origin, 'the job runs on any node, as in `vanilla`')
    else if (!UNIVERSES.includes(value.toLowerCase()))
      throw draft.unsupported(origin, `supported universes are ${UNIVERSES.join(', ')}`)
    return /^parallel$/i.test(value) ? count(macros.get('machine_count') ?? { value: '1', origin }) : undefined
  })
  read('batch_name JobBatchName +JobBatchName', ['name'], ({ value }) => unquoted(value).replaceAll(CLUSTER, ''))
  read('request_cpus +RequestCpus', ['cores'], count)
  read('request_memory +RequestMemory', ['memory'], bytes)
  read('request_disk', ['where'], (setting) => `Disk >= ${bytes(setting, 'K')}`)
  read('request_gpus +RequestGpus', ['gpus', 'count'], count)
  read('gpus_minimum_memory', ['gpus', 'min-memory'], bytes)
  read('require_gpus', ['where'], condition)
  read('requirements', ['where'], condition)
  read('rank', ['rank'], condition)
  read('allowed_execute_duration allowed_job_duration +MaxRuntime +RequestRuntime', ['limits', 'time'], count)
  read('job_max_vacate_time', ['grace'], count)
  read('max_retries', ['retry', 'exit'], count)
  read('hold', ['hold'], (setting) => macros.truthOf(setting) || undefined)
  read('deferral_time', ['begin'], (setting) => new Date(count(setting) * 1_000).toJSON() ?? setting.value)
  read('docker_image', ['container'], ({ value }) => `docker://${unquoted(value).replace(/^docker:\/\//, '')}`)
  read('container_image +SingularityImage', ['container'], ({ value, origin }) => {
    if (unquoted(value).startsWith('docker://')) return unquoted(value)
    throw draft.unsupported(
      origin,
      'Apptainer images are not supported',
      'name an image in a registry: docker://NAME:TAG',
    )
  })
  read('notification', ['notify'], ({ value, origin }) => {
    const [event, mail] = [MAIL_EVENTS.get(value.toLowerCase()), macros.get('notify_user')?.value]
    if (/^never$/i.test(value)) return undefined
    if (!event) throw draft.fault(origin, 'expected `Always`, `Complete`, `Error`, `Start` or `Never`')
    if (!mail) draft.note(origin, 'no mail is sent without `notify_user`')
    return mail && { mail, on: [event] }
  })
  return requests
}

export function unquoted(text: string): string {
  return text.replace(/^"(.*)"$/s, '$1')
}
