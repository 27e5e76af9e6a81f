import type { JSX } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import type { MembersReport, PermissionsReport } from '../../../../node/api/index.ts'
import { href, navigate, refusalText, rosterOf, useParam, useQuery } from '../../lib/index.ts'
import { Button, Loaded, Page, Tabs } from '../../ui/index.ts'
import { Audit } from './audit.tsx'
import { InviteDialog } from './invite.tsx'
import { Policy } from './policy.tsx'
import { Quotas } from './quotas.tsx'
import { Machines, Members } from './roster.tsx'
import { Restriction } from './shared.tsx'
import { Tickets } from './tickets.tsx'
import { Usage } from './usage.tsx'

const TABS = [
  { id: 'members', label: 'Members', Panel: Members },
  { id: 'machines', label: 'Machines', Panel: Machines },
  { id: 'tickets', label: 'Tickets', Panel: Tickets },
  { id: 'quotas', label: 'Quotas', Panel: Quotas },
  { id: 'usage', label: 'Usage', Panel: Usage },
  { id: 'audit', label: 'Audit log', Panel: Audit },
  { id: 'policy', label: 'Policy', Panel: Policy },
] as const

export function Main(): JSX.Element {
  const [tab] = useParam('tab')
  const { id, Panel } = TABS.find((one) => one.id === tab) ?? TABS[0]
  const members = useQuery<MembersReport>('/vo/members')
  const permissions = useQuery<PermissionsReport>('/vo/permissions')
  const { nameOf } = useMemo(() => rosterOf(members.data), [members.data])
  const [isInviting, setInviting] = useState(false)
  const refusal = refusalText(permissions.data?.invite)
  return (
    <Page
      title="People"
      description="Who is in the grid, what they may do, and what they have done."
      actions={
        <Button variant="primary" icon="plus" disabledReason={refusal} onClick={() => setInviting(true)}>
          Invite
        </Button>
      }
    >
      <Restriction title="You cannot invite anyone" refusal={refusal} />
      <Tabs label="People" value={id} tabs={TABS} onChange={(next) => navigate(href(['people'], { tab: next }))}>
        <Loaded query={members}>
          {(roster) => (
            <Loaded query={permissions}>
              {({ admin }) => <Panel roster={roster} nameOf={nameOf} adminRefusal={refusalText(admin)} />}
            </Loaded>
          )}
        </Loaded>
      </Tabs>
      {isInviting && <InviteDialog onClose={() => setInviting(false)} />}
    </Page>
  )
}
