import { posix } from 'node:path'
import { formatExpression, formatValue, parseExpression, RoostError, type Value } from '../../../overlay/index.ts'
import { defaultRetries, isRegistryImage, type RemoteFile } from '../../protocol/index.ts'
import { EXTENSION_ATTRIBUTE } from '../extension-fields.ts'
import type { JobText } from '../job-text.ts'
import { quote } from '../shell.ts'
import { fileNameOf } from '../uri.ts'
import { afterShell, extensionFieldsOf, isPattern, loopOf, namedInputsOf, wordsOf, type Written } from './parts.ts'

const KNOWN = ['name', 'run', 'env', 'cores', 'array', 'stage', 'workdir', 'where', 'rank']

/** Writes one job as a JDL ad, or several as a collection. An array becomes a parametric job. */
export function writeJdl(jobs: readonly JobText[]): Written {
  const written = jobs.map(writeJob)
  const [only, ...others] = written
  const text =
    others.length === 0
      ? `${only!.text}\n`
      : `[\nType = "collection";\nNodes = {\n${written.map((job) => job.text).join(',\n')}\n};\n]\n`
  return { text, beyond: [...new Set(written.flatMap((job) => job.beyond))] }
}

function writeJob(job: JobText): Written {
  const { description } = job
  const { name, cores, where, rank, retries, stage, env } = description
  const loop = loopOf(description)
  if (description.container?.includes('/') && !isRegistryImage(description.container))
    throw new RoostError('JOB_FIELD_UNSUPPORTED', 'JDL cannot stage the container image into a subdirectory', {
      hint: 'use `--to yaml` or `--to jsdl`, or put the image next to the job file',
    })
  const [program, ...words] = restoreDirectories(namedInputsOf(description), withVariables(env, wordsOf(description)))
  const known = retries.exit === 0 ? [...KNOWN, 'retry'] : KNOWN
  const isExpressible = ({ name: file, url, sha256 }: RemoteFile): boolean =>
    sha256 === undefined && file === fileNameOf(url)
  const beyond = extensionFieldsOf(job, known, isExpressible)
  const inputs = [...namedInputsOf(description), ...(stage.from ?? []).filter(isExpressible).map(({ url }) => url)]
  const variables = [
    ...Object.entries(env).filter(([, value]) => !value.includes('$')),
    ...(loop ? [['ROOST_ARRAY_INDEX', '_PARAM_'] as const] : []),
  ]
  const attributes: Readonly<Record<string, Value | { readonly expression: string }>> = {
    ...(loop && {
      JobType: 'parametric',
      Parameters: BigInt(loop.last + 1),
      ParameterStart: BigInt(loop.first),
      ParameterStep: BigInt(loop.step),
    }),
    JobName: name,
    Executable: program!,
    ...(words.length > 0 && { Arguments: words.map(quote).join(' ') }),
    ...(variables.length > 0 && { Environment: variables.map(([key, value]) => `${key}=${value}`) }),
    ...(inputs.length > 0 && { InputSandbox: inputs }),
    ...(stage.out.length > 0 && { OutputSandbox: stage.out.filter((file) => !isPattern(file)) }),
    ...(cores > 1 && { CPUNumber: BigInt(cores) }),
    ...(where !== 'true' && { Requirements: { expression: where } }),
    ...(rank !== undefined && { Rank: { expression: rank } }),
    ...(retries.exit === 0 &&
      retries.nodeLoss !== defaultRetries(description.onNodeLoss).nodeLoss && { RetryCount: BigInt(retries.nodeLoss) }),
    ...(Object.keys(beyond).length > 0 && { [EXTENSION_ATTRIBUTE]: JSON.stringify(beyond) }),
  }
  const lines = Object.entries(attributes).map(([key, value]) => `  ${key} = ${textOf(value)};`)
  return { text: `[\n${lines.join('\n')}\n]`, beyond: Object.keys(beyond) }
}

function textOf(value: Value | { readonly expression: string }): string {
  return typeof value === 'object' && 'expression' in value
    ? formatExpression(parseExpression(value.expression))
    : formatValue(value)
}

/** Passes values that contain `$` through env(1), because JDL would expand them. */
function withVariables(env: Readonly<Record<string, string>>, words: readonly string[]): readonly string[] {
  const given = Object.entries(env).filter(([, value]) => value.includes('$'))
  return given.length === 0 ? words : ['/usr/bin/env', ...given.map(([name, value]) => `${name}=${value}`), ...words]
}

/** Prepends commands that move inputs back into their directories, because JDL stages all files into one. */
function restoreDirectories(files: readonly string[], words: readonly string[]): readonly string[] {
  const names = files.map((file) => posix.basename(file))
  const twice = names.find((name, index) => names.indexOf(name) !== index)
  if (twice !== undefined)
    throw new RoostError(
      'JOB_FIELD_UNSUPPORTED',
      `JDL puts all input files in one directory, but two are named ${twice}`,
      {
        hint: 'use `--to yaml` or `--to jsdl`',
      },
    )
  const deep = files.filter((file) => file.includes('/'))
  const moves = deep.flatMap((file) => [
    `mkdir -p ${quote(posix.dirname(file))}`,
    `mv ${quote(posix.basename(file))} ${quote(file)}`,
  ])
  return moves.length === 0 ? words : afterShell(moves.join(' && '), words)
}
