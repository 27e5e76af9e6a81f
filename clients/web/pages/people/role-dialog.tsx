import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { MembersReport } from '../../../../node/api/index.ts'
import { api, useSession } from '../../lib/index.ts'
import { FormDialog, Notice, Select, toast } from '../../ui/index.ts'
import { ROLES } from './shared.tsx'

const ROLE_HINTS = {
  admin: 'Can also revoke anyone, set roles, quotas and the policy, and read the whole audit log.',
  member: 'Can run jobs, store files and add their own machines, within the policy.',
  node: 'Lends machines, but cannot use the grid. Their jobs are cancelled.',
}

interface RoleDialogProps {
  readonly member: MembersReport['members'][number]
  readonly name: string
  readonly onWarnings: (warnings: readonly string[]) => void
  readonly onClose: () => void
}

export function RoleDialog({ member, name, onWarnings, onClose }: RoleDialogProps): JSX.Element {
  const [role, setRole] = useState(member.role)
  const isSelf = useSession().member?.id === member.id
  const save = async (): Promise<void> => {
    onWarnings((await api.post<{ warnings: string[] }>('/vo/roles', { member: member.id, role })).warnings)
    toast(`Changed the role of ${name}`)
  }
  const options = (['admin', 'member', 'node'] as const).map((value) => ({ value, label: ROLES[value] }))
  return (
    <FormDialog
      title={`Change the role of ${name}`}
      submitLabel="Change role"
      disabled={role === member.role}
      onSubmit={save}
      onClose={onClose}
    >
      <Select label="Role" value={role} onChange={setRole} options={options} hint={ROLE_HINTS[role]} />
      {isSelf && role !== 'admin' && <Notice tone="warning">You will not be able to undo this yourself.</Notice>}
    </FormDialog>
  )
}
