import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { PolicyReport, PolicyTestReport } from '../../../../node/api/index.ts'
import { api, asApiError, plural, useQuery, type ApiError } from '../../lib/index.ts'
import { Badge, Button, Card, Code, confirm, Loaded, Notice } from '../../ui/index.ts'
import { usePolicyDraft, type Draft } from './policy-draft.ts'
import { PolicyEditor } from './policy-editor.tsx'
import { Restriction, Warnings, type PanelProps } from './shared.tsx'

const EXAMPLE = `@id("gpus")
@reason("only admins and the group ml may use GPUs")
forbid (principal, action == Action::"job.submit", resource)
when { resource.gpus > 0 }
unless { principal in Role::"admin" || principal in Group::"ml" };`

/** The result of checking or saving. */
interface Outcome {
  readonly success?: string
  readonly warnings?: readonly string[] | undefined
  readonly error?: ApiError
}

export function Policy({ adminRefusal }: PanelProps): JSX.Element {
  return (
    <Loaded query={useQuery<PolicyReport>('/vo/policy')}>
      {(policy) => (
        <>
          <Restriction title="You cannot change the policy" refusal={adminRefusal} />
          <PolicyForm polled={policy} refusal={adminRefusal} />
          <Card title="Writing rules" description="Rules are written in Cedar. Use forbid, with unless for exceptions.">
            <div class="stack">
              <Code copy>{EXAMPLE}</Code>
              <details>
                <summary>All actions and attributes</summary>
                <Code>{policy.schema}</Code>
              </details>
            </div>
          </Card>
        </>
      )}
    </Loaded>
  )
}

function PolicyForm({
  polled,
  refusal,
}: {
  readonly polled: PolicyReport
  readonly refusal: string | undefined
}): JSX.Element {
  const [draft, setDraft] = usePolicyDraft()
  const [saved, setSaved] = useState<{ readonly replaced: readonly number[]; readonly policy: PolicyReport }>()
  const [outcome, setOutcome] = useState<Outcome>({})
  const [isBusy, setBusy] = useState(false)
  // A poll that started before a save still returns the old policy.
  const current = saved?.replaced.includes(polled.edition) ? saved.policy : polled
  const { text, edition } = draft ?? current
  const isStale = !isBusy && edition !== current.edition

  const edit = (next: Draft): void => {
    setDraft(next.text === current.text ? undefined : next)
    // An error stays in view while it is being corrected.
    if (!outcome.error || next.text === current.text) setOutcome({})
  }
  const attempt = async (work: () => Promise<Outcome>): Promise<void> => {
    setBusy(true)
    setOutcome(await work().catch((thrown: unknown) => ({ error: asApiError(thrown) })))
    setBusy(false)
  }
  const check = async (): Promise<Outcome> => {
    const { ruleCount, warnings } = await api.post<PolicyTestReport>('/vo/policy/test', { text })
    return { success: `The policy is valid: ${plural(ruleCount, 'rule')}.`, warnings }
  }
  const save = async (force = false): Promise<Outcome> => {
    const isEmpty = text.trim() === ''
    if (isEmpty && !(await ask('Remove', 'all rules', 'The grid policy will no longer forbid anything.'))) return {}
    const policy = await api.put<PolicyReport>('/vo/policy', { text: isEmpty ? '' : text, ifEdition: edition, force })
    setSaved({ replaced: [polled.edition, edition], policy })
    setDraft(undefined)
    return { success: 'Policy saved. Other machines receive it within seconds.', warnings: policy.warnings }
  }
  const discard = async (): Promise<void> => {
    if (await ask('Discard', 'your changes', 'The editor returns to the policy in force.')) edit(current)
  }
  const keepMine = (): void => {
    edit({ text, edition: current.edition })
    setOutcome({})
  }

  const actions = (
    <>
      {draft && <Badge tone="warning">Unsaved changes</Badge>}
      {draft && (
        <Button variant="ghost" onClick={discard}>
          Discard
        </Button>
      )}
      <Button busy={isBusy} onClick={() => attempt(check)}>
        Check
      </Button>
      <Button
        variant="primary"
        busy={isBusy}
        disabled={!draft || isStale}
        disabledReason={refusal}
        onClick={() => attempt(save)}
      >
        Save
      </Button>
      {outcome.error?.data?.['mistakes'] !== undefined && (
        <Button busy={isBusy} onClick={() => attempt(() => save(true))}>
          Save anyway
        </Button>
      )}
    </>
  )
  return (
    <Card title="Grid policy" description="Anything that no rule forbids is allowed." actions={actions}>
      <div class="stack">
        {isStale && (
          <Notice tone="warning" title="The policy changed while you were editing">
            <div class="stack">
              <p>
                Your text is not saved. These rules are now in force. Copy any that you want to keep into your text,
                because saving replaces them.
              </p>
              <Code copy>{current.text || '// No rules'}</Code>
              <div>
                <Button small onClick={keepMine}>
                  Continue with my text
                </Button>
              </div>
            </div>
          </Notice>
        )}
        {outcome.success && <Notice tone="success">{outcome.success}</Notice>}
        <Warnings warnings={outcome.warnings} />
        <PolicyEditor
          text={text}
          isReadOnly={refusal !== undefined || isBusy}
          error={isStale && outcome.error?.code === 'CONFLICT' ? undefined : outcome.error}
          onChange={(next) => edit({ text: next, edition })}
        />
      </div>
    </Card>
  )
}

function ask(verb: string, object: string, message: string): Promise<boolean> {
  return confirm({ title: `${verb} ${object}?`, message, confirmLabel: verb, danger: true })
}
