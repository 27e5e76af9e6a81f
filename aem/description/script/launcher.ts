import type { Draft, Origin } from '../draft.ts'
import type { ReadOptions } from '../job-text.ts'
import { prepareStreams, redirections, shellWord, type Template } from '../shell.ts'
import type { Batch } from './batch.ts'
import { isLiteral, type FolderPaths } from './folder-paths.ts'
import { moduleShellOf } from './module-loads.ts'
import { encodeScript, printfEscaped } from './script-bytes.ts'

/** A longer script is sent as an input file, because a signed submission has to fit in one job log entry. */
const INLINE_BYTES_MAX = 12 * 1024
const ATTACHED_NAME = '.roost-script'

export interface ScriptLaunch {
  readonly text: string
  readonly batch: Batch
  readonly invocation: ReadOptions
}

/**
 * Sets `run` to a command that writes the script to a temporary file and runs it. That works with any interpreter and
 * leaves stdin free. `$0` is the file name, `$1` the script's source, and the rest are its arguments.
 */
export function setLauncher(draft: Draft, launch: ScriptLaunch, origin: Origin, paths?: FolderPaths): void {
  const {
    text,
    batch: { streams, before },
    invocation: { args = [], directory },
  } = launch
  const script = paths?.mapScript(text) ?? [text]
  const isAttached = directory !== undefined && Buffer.byteLength(text) > INLINE_BYTES_MAX
  const isVerbatim = isLiteral(script) && (isAttached || (text.isWellFormed() && !text.includes('\0')))
  const source = isVerbatim ? text : printingCommands(script)
  if (isAttached) draft.addInput({ name: ATTACHED_NAME, file: 'the script', bytes: encodeScript(source) }, origin)
  const write = isAttached
    ? `${isVerbatim ? 'cat' : '.'} "$ROOST_SANDBOX/$1"`
    : `${isVerbatim ? 'printf %s' : 'eval'} "$1"`
  const mapped = args.map((arg) => paths?.map(arg) ?? [arg])
  const words = mapped.every(isLiteral)
    ? ['"$@"']
    : mapped.map((arg, index) => (isLiteral(arg) ? `"\${${index + 1}}"` : shellWord(arg)))
  const prepare = `${write} >"$TMPDIR/$0" && chmod 700 "$TMPDIR/$0" && shift && ${prepareStreams(streams)}`
  const command = [
    ...before,
    `${prepare}exec ${moduleShellOf(text)}"$TMPDIR/$0" ${words.join(' ')}${redirections(streams)}`,
  ].join('\n')
  draft.set(['run'], ['/bin/sh', '-c', command, 'script', isAttached ? ATTACHED_NAME : source, ...args], origin)
}

/** Returns shell commands that print a script byte for byte, with its variables filled in. */
function printingCommands(script: Template): string {
  return script
    .map((part) =>
      typeof part === 'string' ? `printf %b ${shellWord([printfEscaped(part)])}` : `printf %s ${shellWord([part])}`,
    )
    .join('\n')
}
