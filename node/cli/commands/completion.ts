import type { Command } from 'commander'
import { RoostError } from '../../../overlay/index.ts'
import { addAllPluginCommands } from '../plugin-commands.ts'
import type { Flags } from '../action.ts'
import { scanGlobals } from '../globals.ts'
import { createSession, type Session } from '../session.ts'
import { candidatesFor } from './completion-candidates.ts'

/**
 * The scripts ask roost for the candidates, so they stay current across upgrades and plugins. Each line of the answer has
 * a word, a tab and a description. If there is none, the shell offers file names.
 */
const SCRIPTS: Readonly<Record<string, string>> = {
  bash: `# roost completion bash > ~/.local/share/bash-completion/completions/roost
_roost() {
  local words=() word last= index
  # bash splits words at these characters, and replaces only the last part.
  for ((index = 1; index <= COMP_CWORD; index++)); do
    word=\${COMP_WORDS[index]}
    if [[ $word == [:=] || $last == [:=@] ]] && ((\${#words[@]})); then words[-1]+=$word; else words+=("$word"); fi
    last=$word
  done
  local before=\${words[-1]%"\${words[-1]##*[:=]}"}
  COMPREPLY=()
  while IFS=$'\\t' read -r word _; do
    printf -v word %q "\${word#"$before"}"
    COMPREPLY+=("$word")
  done < <("\${COMP_WORDS[0]}" completion bash -- "\${words[@]}" 2>/dev/null)
  if [[ \${COMPREPLY[0]} == */ ]]; then compopt -o nospace 2>/dev/null || true; fi
}
complete -o default -F _roost roost`,
  zsh: `#compdef roost
# roost completion zsh > "\${fpath[1]}/_roost"
_roost() {
  local -a found
  found=(\${(f)"$($words[1] completion zsh -- "\${(@)words[2,CURRENT]}" 2>/dev/null)"})
  (( $#found )) || { _files; return }
  found=("\${(@)\${(@)found//:/\\\\:}/$'\\t'/:}")
  if [[ $found[1] == */: ]]; then _describe roost found -S ''; else _describe roost found; fi
}
if [ "$funcstack[1]" = "_roost" ]; then _roost "$@"; else compdef _roost roost; fi`,
  fish: `# roost completion fish > ~/.config/fish/completions/roost.fish
function __roost_complete
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    set -l found (command roost completion fish -- $words[2..] "$current" 2>/dev/null)
    if set -q found[1]
        printf '%s\\n' $found
    else
        __fish_complete_path "$current"
    end
end
complete -c roost -f -a '(__roost_complete)'`,
}

/** `roost completion SHELL`: prints a script, or with the words of a command line the candidates for the last one. */
export async function completion(
  session: Session,
  [shell = '', ...words]: readonly string[],
  _flags: Flags,
  program: Command,
): Promise<void> {
  const { output } = session
  const script = Object.hasOwn(SCRIPTS, shell) ? SCRIPTS[shell] : undefined
  if (script === undefined)
    throw new RoostError('USAGE', `completion is not supported for the shell "${shell}"`, {
      hint: `supported shells: ${Object.keys(SCRIPTS).join(', ')}`,
    })
  if (words.length === 0) {
    output.document({ shell, script: `${script}\n` })
    return output.line(script)
  }
  // The line may select another grid. Its last flag may still lack a value.
  const complete = words.slice(0, words.at(-2)?.startsWith('--') ? -2 : -1)
  const asked = createSession(session.host, { ...session.globals, ...scanGlobals(complete).globals })
  await addAllPluginCommands(program, asked)
  const candidates = await candidatesFor(asked, program, words)
  output.document({ candidates })
  for (const { word, about = '' } of candidates) output.line(`${word}\t${about}`)
}
