/** The tensors of a safetensors file. */
import { Button, Stack, Table, Text, TextInput } from '@mantine/core';
import { Search } from 'lucide-react';
import { type JSX, useState } from 'react';
import { formatBytes, formatCount } from '../ui/format.ts';
import { UserText } from '../ui/user-text.tsx';
import { Facts } from './facts.tsx';
import type { Safetensors } from './safetensors.ts';

const PAGE_SIZE = 200;
const MAX_VALUE_LENGTH = 500;

const shorten = (text: string): string => (text.length > MAX_VALUE_LENGTH ? `${text.slice(0, MAX_VALUE_LENGTH)}…` : text);

export function Tensors({ file: { tensors, metadata } }: { readonly file: Safetensors }): JSX.Element {
  const [filter, setFilter] = useState('');
  const [shown, setShown] = useState(PAGE_SIZE);
  const matching = tensors.filter(({ name }) => name.toLowerCase().includes(filter.toLowerCase()));
  const parameters = tensors.reduce((sum, tensor) => sum + tensor.parameters, 0);
  const rounded = parameters.toLocaleString('en-US', { notation: 'compact', maximumSignificantDigits: 3 });
  return (
    <Stack gap="md">
      <Facts
        facts={[
          ['Tensors', formatCount(tensors.length)],
          ['Parameters', parameters < 1e6 ? formatCount(parameters) : `${rounded} (${formatCount(parameters)})`],
          ['Data types', shorten([...new Set(tensors.map(({ dtype }) => dtype))].join(', '))],
        ]}
      />
      <Facts title="Metadata" facts={metadata.slice(0, PAGE_SIZE).map(([name, value]) => [shorten(name), shorten(value)])} />
      <TextInput
        aria-label="Filter tensors"
        placeholder="Filter tensors"
        leftSection={<Search size={15} aria-hidden />}
        value={filter}
        onChange={({ target }) => setFilter(target.value)}
      />
      <Table aria-label="Tensors" layout="fixed" horizontalSpacing={6} verticalSpacing={6} fz="sm">
        <Table.Thead>
          <Table.Tr>
            <Table.Th>Name</Table.Th>
            <Table.Th w={72}>Type</Table.Th>
            <Table.Th w="22%">Shape</Table.Th>
            <Table.Th w={76} ta="right">
              Size
            </Table.Th>
          </Table.Tr>
        </Table.Thead>
        <Table.Tbody>
          {matching.slice(0, shown).map(({ name, dtype, shape, sizeBytes }) => (
            <Table.Tr key={name}>
              <Table.Td>
                <UserText>{shorten(name)}</UserText>
              </Table.Td>
              <Table.Td c="dimmed">
                <UserText>{shorten(dtype)}</UserText>
              </Table.Td>
              <Table.Td c="dimmed">{shorten(shape.join(' × ')) || 'scalar'}</Table.Td>
              <Table.Td c="dimmed" ta="right">
                {formatBytes(sizeBytes)}
              </Table.Td>
            </Table.Tr>
          ))}
        </Table.Tbody>
      </Table>
      {matching.length === 0 && (
        <Text c="dimmed" ta="center">
          No tensor matches.
        </Text>
      )}
      {matching.length > shown && (
        <Button variant="default" onClick={() => setShown(shown + PAGE_SIZE)}>
          Show more ({formatCount(matching.length - shown)} left)
        </Button>
      )}
    </Stack>
  );
}
