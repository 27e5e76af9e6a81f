import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { StoreList } from '../../../../xfs/service/index.ts'
import { api, href, navigate, useQuery } from '../../lib/index.ts'
import { Checkbox, FormDialog, Notice, Select, TextField, toast } from '../../ui/index.ts'

const COPIES = ['1', '2', '3', '4', '5']

export function NewVolumeDialog({ onClose }: { readonly onClose: () => void }): JSX.Element {
  const [name, setName] = useState('')
  const [copies, setCopies] = useState('')
  const [isEncrypted, setEncrypted] = useState(false)
  const [isShared, setShared] = useState(false)
  const storesCount = useQuery<StoreList>('/xfs/stores').data?.stores.length
  const volume = name.trim()
  const create = async (): Promise<void> => {
    await api.post('/console/actions/xfs/create-volume', {
      name: volume,
      copies: Number(copies) || undefined,
      isEncrypted,
      isShared,
    })
    toast(`Created volume ${volume}`)
    navigate(href(['files', volume]))
  }
  const options = [
    { value: '', label: 'Automatic (up to 3)' },
    ...COPIES.slice(0, storesCount).map((value) => ({ value, label: value })),
  ]
  return (
    <FormDialog title="New volume" submitLabel="Create" onSubmit={create} onClose={onClose}>
      <TextField
        label="Name"
        required
        value={name}
        onChange={setName}
        placeholder="home"
        hint="Up to 24 lower-case letters, digits and hyphens."
      />
      <Select
        label="Copies"
        value={copies}
        onChange={setCopies}
        options={options}
        hint="Each copy is kept on a different machine."
      />
      {(copies === '1' || storesCount === 1) && (
        <Notice tone="warning">With only one copy, losing a machine loses the files stored on it.</Notice>
      )}
      <Checkbox
        label="Share with every member"
        value={isShared}
        onChange={setShared}
        hint={isShared ? 'Every member can read it. Only you can write to it.' : 'Only you can read it.'}
      />
      <Checkbox
        label="Encrypt the files"
        value={isEncrypted}
        onChange={setEncrypted}
        hint="The machines that store them cannot read them."
      />
      {isEncrypted && (
        <Notice tone="warning">
          Back up the output of <code>roost fs key {volume || 'NAME'}</code>. Without the key, the files cannot be
          recovered.
        </Notice>
      )}
    </FormDialog>
  )
}
