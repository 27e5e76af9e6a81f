import { encodeEscaped } from '../../../lib/common/index.ts'
import type { Draft, Origin } from '../draft.ts'
import type { ReadOptions } from '../job-text.ts'
import { prepareStreams, quote, redirections, shellWord } from '../shell.ts'
import type { Batch } from './batch.ts'
import { isLiteral, type FolderPaths } from './folder-paths.ts'
import { scriptShellOf } from './module-loads.ts'
import { printfEscaped } from './script-bytes.ts'

/** A longer script is sent as an input file, because a signed submission has to fit in one job log entry. */
const INLINE_BYTES_MAX = 26 * 1024
/** A batch script leaves room for the submitter's variables. */
const BATCH_INLINE_BYTES_MAX = 12 * 1024
const LOGIN_SHEBANG = /^#! ?(\/[\w/.-]*\/(?:bash|env -S bash) +(?:--login|-[a-z]*l[a-z]*)) *\n/

const ATTACHED_NAME = '.roost-script'

/**
 * Defines a shell function that prints the copy's path, or the script's own spelling if the job runs in place. The
 * script's language is unknown, so a path that would need quoting cannot be inserted.
 */
const PRINT_FOLDER = `roost_folder() { case $ROOST_FOLDER in
"$ROOST_SUBMIT_DIR") printf %s "$1" ;;
*[\\ \\"\\'\\$\\&\\(\\;\\*]*) echo "roost: cannot map the script's paths to $ROOST_FOLDER; use relative paths" >&2; exit 126 ;;
*) printf %s "$ROOST_FOLDER" ;; esac; }`

/**
 * Defines a shell function that prints the submitter's cache directory if the node has it, and otherwise the job's. Snakemake
 * gives each job a path in there, which the job fills again if it is empty.
 */
const PRINT_CACHE = `roost_cache() { set -- "$1" "\${ROOST_CACHE:-$TMPDIR}"
case $2 in *[!A-Za-z0-9/._-]*) ;; *) [ -d "$1" ] || shift ;; esac; printf %s "$1"; }`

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
    invocation: { args = [], directory, wrap },
  } = launch
  const script = paths?.splitScript(text) ?? [text]
  const isAttached =
    directory !== undefined && Buffer.byteLength(text) > (paths ? BATCH_INLINE_BYTES_MAX : INLINE_BYTES_MAX)
  const namesCache = paths !== undefined && paths.splitAtCache(text).length > 1
  const isVerbatim = script.length === 1 && !namesCache && (isAttached || (text.isWellFormed() && !text.includes('\0')))
  const source = isVerbatim ? text : printingCommands(script, namesCache ? paths : undefined)
  if (isAttached) draft.addInput({ name: ATTACHED_NAME, file: 'the script', bytes: encodeEscaped(source) }, origin)
  const write = isAttached
    ? `${isVerbatim ? 'cat' : '.'} "$ROOST_SANDBOX/$1"`
    : `${isVerbatim ? 'printf %s' : 'eval'} "$1"`
  const mapped = args.map((arg) => paths?.map(arg) ?? [arg])
  const words = mapped.every(isLiteral)
    ? ['"$@"']
    : mapped.map((arg, index) => (isLiteral(arg) ? `"\${${index + 1}}"` : shellWord(arg)))
  const prepare = `${write} >"$TMPDIR/$0" && chmod 700 "$TMPDIR/$0" && shift && ${prepareStreams(streams)}`
  const shell = (paths && loginShellOf(text)) ?? scriptShellOf(text, wrap !== undefined)
  const command = [...before, `${prepare}exec ${shell}"$TMPDIR/$0" ${words.join(' ')}${redirections(streams)}`].join(
    '\n',
  )
  draft.set(['run'], ['/bin/sh', '-c', command, 'script', isAttached ? ATTACHED_NAME : source, ...args], origin)
}

/**
 * Returns shell commands that print a script byte for byte. Its odd pieces name the submit directory. With `paths`, it
 * maps the cache directory too.
 */
function printingCommands(pieces: readonly string[], paths: FolderPaths | undefined): string {
  const printText = (text: string): string[] =>
    (paths?.splitAtCache(text) ?? [text]).map((piece, index) =>
      index % 2 ? `roost_cache ${shellWord([piece])}` : `printf %b ${shellWord([printfEscaped(piece)])}`,
    )
  const commands = pieces.flatMap((piece, index) =>
    index % 2 ? `roost_folder ${shellWord([piece])}` : printText(piece),
  )
  return [...(pieces.length > 1 ? [PRINT_FOLDER] : []), ...(paths ? [PRINT_CACHE] : []), ...commands].join('\n')
}

/** Profiles may replace the PATH, and those of module systems replace BASH_ENV, which would have repaired it. */
const RESTORE = `case $PATH in *"$ROOST_PATH"*) ;; *) PATH=$ROOST_PATH:$PATH ;; esac; unset ROOST_PATH
export BASH_ENV="$ROOST_TOOLS/module.sh"; . "$BASH_ENV"`

/**
 * Returns a command prefix for a `#!/bin/bash -l` script, which restores the job's PATH, `srun` and `module` after the
 * profiles have run. The script is sourced, so that it keeps the functions that they define.
 */
function loginShellOf(script: string): string | undefined {
  const shell = LOGIN_SHEBANG.exec(script)?.[1]
  return shell && `env ROOST_PATH="$PATH" ${shell} -c ${quote(`{ ${RESTORE}; } 2>/dev/null; . "$0"`)} `
}
