import { EXTENSION_NAMESPACE } from '../extension-fields.ts'
import { escaped, tag, XML_DECLARATION } from '../../xml/index.ts'
import type { JobText } from '../job-text.ts'
import { JSDL, POSIX, SWEEP } from '../jsdl/index.ts'
import { extensionFieldsOf, isPattern, loopOf, namedInputsOf, wordsOf, type Loop, type Written } from './parts.ts'

const KNOWN = ['name', 'run', 'env', 'nodes', 'cores', 'memory', 'array', 'limits', 'stage', 'workdir']

/** Writes a job as JSDL with a POSIX application. An array becomes a sweep over `ROOST_ARRAY_INDEX`. */
export function writeJsdl(job: JobText): Written {
  const { description } = job
  const { name, env, nodes, cores, memoryBytes = 0, limits, stage } = description
  const [program, ...words] = wordsOf(description)
  const loop = loopOf(description)
  const variables = Object.entries({ ...env, ...(loop && { ROOST_ARRAY_INDEX: '0' }) })
  const beyond = extensionFieldsOf(job, KNOWN, ({ sha256 }) => sha256 === undefined)
  const limit = (element: string, count: number | undefined): string[] =>
    count === undefined ? [] : [tag(`posix:${element}`, String(Math.ceil(count)))]
  const exact = (element: string, count: number, usual: number): string[] =>
    count === usual ? [] : [tag(element, tag('Exact', String(count)))]
  const staging = (file: string, inner: string): string =>
    tag('DataStaging', [tag('FileName', escaped(file)), tag('CreationFlag', 'overwrite'), inner])
  const fetching = (file: string, uri: string): string => staging(file, tag('Source', tag('URI', escaped(uri))))
  const resources = [
    ...exact('IndividualCPUCount', cores, 1),
    ...exact('IndividualPhysicalMemory', memoryBytes, 0),
    ...exact('TotalResourceCount', nodes, 1),
  ]
  const application = tag('posix:POSIXApplication', [
    tag('posix:Executable', escaped(program!)),
    ...words.map((word) => tag('posix:Argument', escaped(word))),
    ...variables.map(([variable, value]) => tag('posix:Environment', escaped(value), { name: variable })),
    ...limit('WallTimeLimit', limits.timeMs && limits.timeMs / 1_000),
    ...limit('MemoryLimit', limits.memoryBytes),
    ...limit('ThreadCountLimit', limits.processesCount),
  ])
  const body = tag('JobDescription', [
    tag('JobIdentification', tag('JobName', escaped(name))),
    tag('Application', [application]),
    ...(resources.length === 0 ? [] : [tag('Resources', resources)]),
    ...namedInputsOf(description).map((file) => fetching(file, encodeURIComponent(file).replaceAll('%2F', '/'))),
    ...(stage.from ?? []).map(({ name: file, url }) => fetching(file, url)),
    ...stage.out.filter((file) => !isPattern(file)).map((file) => staging(file, tag('Target', ''))),
    ...(Object.keys(beyond).length === 0
      ? []
      : [tag('roost:Fields', escaped(JSON.stringify(beyond)), { 'xmlns:roost': EXTENSION_NAMESPACE })]),
  ])
  const definition = [body, ...(loop ? [sweepOver(variables.length, loop)] : [])]
  const document = tag('JobDefinition', definition, { xmlns: JSDL, 'xmlns:posix': POSIX })
  return { text: `${XML_DECLARATION}${document}\n`, beyond: Object.keys(beyond) }
}

/** Builds a sweep over the environment variable at `position`, counted from 1. */
function sweepOver(position: number, { first, last, step }: Loop): string {
  const path = `/j:JobDefinition/j:JobDescription/j:Application/p:POSIXApplication/p:Environment[${position}]`
  const binding = (prefix: string, ns: string): string => tag('sweep:NamespaceBinding', '', { prefix, ns })
  const node = tag('sweep:DocumentNode', [binding('j', JSDL), binding('p', POSIX), tag('sweep:Match', path)])
  const loop = tag('functions:LoopInteger', '', { start: String(first), end: String(last), step: String(step) })
  return tag('sweep:Sweep', [tag('sweep:Assignment', [node, loop])], {
    'xmlns:sweep': SWEEP,
    'xmlns:functions': `${SWEEP}/functions`,
  })
}
