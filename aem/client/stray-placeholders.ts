import { RoostError, type Plain } from '../../overlay/index.ts'
import { readDescription, type JobDescription, type JobFields } from '../protocol/index.ts'

const BRACES = /(?<![${])\{([^{}]*?)(?:\/\/|\/\.|\/|\.)?\}/g
/** The destinations of outputs have placeholders of their own, and refuse any other. */
const DESTINATION = /^stage\.(?:to$|upload\.)/
/** The fields in which `stage.parameters` are replaced. */
const TRANSFER = /^stage\.(?:from|upload)\b/
/** The variables that differ between elements. Only a shell expands them. */
const ELEMENT_VARIABLE = /\$\{?(?:ROOST_ARRAY_INDEX|ROOST_ITEM\w*|SLURM_ARRAY_TASK_ID)\b\}?/
/** Text that a shell takes as one word without quotes. */
const PLAIN_WORD = /^[\w${}#./:,=+-]*$/

interface FieldText {
  readonly path: string
  readonly text: string
}

/** Throws if a placeholder of an array stands where it remains text, and so would be the same in all elements. */
export function refuseStrayPlaceholders(raw: JobFields): void {
  if (raw['each'] === undefined && raw['array'] === undefined) return
  const description = readDescription(raw)
  const { each, stage } = description
  const isPlaceholder = (name: string, path: string): boolean => {
    if (DESTINATION.test(path) || (TRANSFER.test(path) && Object.hasOwn(stage.parameters ?? {}, name))) return false
    if (name === '#') return true
    // In an expression, `{}` is a list.
    if (name === '') return each !== undefined && path !== 'where' && path !== 'rank'
    return each?.columns?.includes(name) === true
  }
  // GNU parallel has placeholders of its own.
  const skipped = each || /\bparallel\b/.test(String(description.run)) ? ['each', 'run'] : []
  const texts = Object.entries(raw).flatMap(([field, value]) => (skipped.includes(field) ? [] : textsOf(value, field)))
  for (const { path, text } of texts) {
    const variable = /^env\.(.*)/s.exec(path)?.[1]
    // An inherited variable was not written for this job.
    if (variable !== undefined && process.env[variable] === text) continue
    const [braces] = [...text.matchAll(BRACES)].find(([, name]) => isPlaceholder(name!, path)) ?? []
    const found = braces ?? (variable === undefined ? undefined : ELEMENT_VARIABLE.exec(text)?.[0])
    if (found === undefined) continue
    const literal =
      variable === undefined ? '' : `; to pass the text as it is, export it and use --env ${variable}="$${variable}"`
    throw new RoostError('JOB_MALFORMED', `${found} in ${path} would not be replaced`, {
      hint: remedyFor(description, { path, text }, found) + literal,
    })
  }
}

/** Says how to get what the placeholder `found` in this field was meant to do. */
function remedyFor({ each, run }: JobDescription, { path, text }: FieldText, found: string): string {
  const hasItems = each !== undefined && each.commands === undefined
  if (!path.startsWith('env.'))
    return hasItems ? 'placeholders work only in the command' : 'the command finds its index in $ROOST_ARRAY_INDEX'
  const name = path.slice('env.'.length)
  const value = hasItems || found.startsWith('$') ? text : text.replaceAll(found, '${ROOST_ARRAY_INDEX}')
  const assignment = `${name}=${PLAIN_WORD.test(value) ? value : JSON.stringify(value)}`
  if (each?.commands !== undefined) return `start each line with \`export ${assignment};\` instead`
  if (typeof run === 'string') return `start the command with \`export ${assignment};\` instead`
  return value.includes('$')
    ? `run \`sh -c '${assignment} PROGRAM'\` instead`
    : `put \`env ${assignment}\` before the program instead`
}

function textsOf(value: Plain | undefined, path: string): FieldText[] {
  if (typeof value === 'string') return [{ path, text: value }]
  if (Array.isArray(value)) return value.flatMap((item: Plain) => textsOf(item, path))
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return []
  return Object.entries(value).flatMap(([name, item]) => [
    { path, text: name },
    ...textsOf(item as Plain, `${path}.${name}`),
  ])
}
