import { posix } from 'node:path'
import { describeUnknownApplication, findApplication, type Mappings } from '../../protocol/index.ts'
import { readExtensionFields } from '../extension-fields.ts'
import { Draft } from '../draft.ts'
import type { JobText, ReadOptions } from '../job-text.ts'
import { Locations } from '../locations.ts'
import { allocateProcesses } from '../mpi.ts'
import { isApplication, readApplication, type Application, type ApplicationContext } from './application.ts'
import { Files } from './files.ts'
import { child, IGNORE, JSDL, readChildren } from './names.ts'
import { readResources } from './resources.ts'
import { Sweep } from './sweep.ts'
import { parseDocument, type Element } from './xml.ts'

/** Detects XML. JSDL is the only XML job format. */
export function isXml(text: string): boolean {
  return /^\s*</.test(text)
}

/**
 * Parses the Job Submission Description Language 1.0 (GFD.136), with POSIX, HPC Profile (GFD.111) and SPMD (GFD.115)
 * applications and parameter sweeps (GFD.149). Elements may appear in any order.
 */
export function parseJsdl(text: string, file: string, options: ReadOptions = {}): readonly JobText[] {
  const draft = new Draft({ file, text })
  const root = parseDocument(text, file)
  const description = child(root, 'JobDescription')
  if (root.namespace !== JSDL || root.name !== 'JobDefinition' || !description)
    throw draft.fault(root.origin, `expected a \`JobDefinition\` in the namespace ${JSDL}, with a \`JobDescription\``)
  const sweep = new Sweep(root, draft)
  const files = new Files({ draft, sweep, locations: new Locations(draft, options) })
  const stagings: Element[] = []
  let limits: readonly string[] = []
  let application: Element | undefined
  let beyond: Element | undefined
  readChildren(root, draft, { JobDescription: IGNORE, Sweep: IGNORE })
  readChildren(description, draft, {
    JobIdentification: (element) => readIdentification(element, draft, sweep),
    Application: (element) => {
      application = element
    },
    Resources: (element) => {
      limits = readResources(element, { draft, sweep, files }, options)
    },
    DataStaging: (element) => void stagings.push(element),
    Fields: (element) => {
      beyond = element
    },
  })
  files.stageAll(stagings)
  const { before, command, processes } = readProgram(application ?? description, { draft, sweep, files }, options)
  sweep.refuseOthers()
  const run = [...sweep.before, ...files.before, ...limits, ...before, command].join('\n')
  const origin = (application ?? description).origin
  draft.set(['run'], run, origin)
  if (beyond) readExtensionFields(beyond.text, draft, beyond.origin)
  if (processes) allocateProcesses(draft, processes, origin)
  return [draft.finish(description.origin)]
}

function readIdentification(identification: Element, draft: Draft, sweep: Sweep): void {
  readChildren(identification, draft, {
    JobName: (element) => {
      if (sweep.template(element).length > 1)
        draft.note(element.origin, 'the name is not swept; all elements of an array share one name')
      draft.set(['name'], element.text.trim(), element.origin)
    },
    JobProject: (element) => draft.set(['labels', 'project'], element.text.trim(), element.origin),
    JobAnnotation: IGNORE,
    Description: IGNORE,
  })
}

function readProgram(application: Element, context: ApplicationContext, mappings: Mappings): Application {
  const { draft } = context
  const program = application.children.find(isApplication)
  const name = child(application, 'ApplicationName')
  if (!program && !name)
    throw draft.unsupported(
      application.origin,
      'nothing to run; add an `ApplicationName`, `POSIXApplication`, `HPCProfileApplication` or `SPMDApplication`',
    )
  const others = application.children.filter((one) => one !== program)
  const unknown = others.find((one) => one.name.endsWith('Application'))
  if (unknown && !program)
    throw draft.unsupported(unknown.origin, 'unknown application type; check its name and namespace')
  readChildren({ ...application, children: others }, draft, {
    ApplicationName: IGNORE,
    ApplicationVersion: IGNORE,
    Description: IGNORE,
  })
  const executable = program && child(program, 'Executable')
  if (executable && name) draft.note(name.origin, 'ignored; the job runs its `Executable`')
  const title = executable ?? name
  if (title && !draft.has('name')) draft.set(['name'], posix.basename(title.text.trim()), title.origin)
  const command = name && !executable ? commandOf(name, child(application, 'ApplicationVersion'), draft, mappings) : []
  return readApplication(program ?? { ...application, children: [] }, context, command)
}

/** Looks up an application in the site's settings, preferring the entry for its version. */
function commandOf(
  element: Element,
  version: Element | undefined,
  draft: Draft,
  mappings: Mappings,
): readonly string[] {
  const name = element.text.trim()
  const fullName = version ? `${name}/${version.text.trim()}` : name
  const exact = findApplication(fullName, mappings)
  const command = exact ?? findApplication(name, mappings)
  if (!command)
    throw draft.unsupported(
      element.origin,
      describeUnknownApplication(fullName, mappings),
      'then restart the daemon; see docs/reference/formats.md#site-mappings',
    )
  if (version && !exact)
    draft.note(version.origin, `not checked; \`plugins.aem.applications\` has ${name}, but not ${fullName}`)
  return command
}
