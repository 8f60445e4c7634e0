// The data and the headers of a message.
import type { Header } from "../../server/api";
import { Facts } from "../../ui/parts";
import { Value } from "../../ui/value";

type Props = { data: Uint8Array; headers: Header[]; label?: string; isCut?: boolean };

export function Content({ data, headers, label, isCut }: Props) {
  return (
    <>
      <Value data={data} label={label} isCut={isCut} />
      {headers.length > 0 && (
        <>
          <h3>Headers</h3>
          <Facts of={headers} />
        </>
      )}
    </>
  );
}
