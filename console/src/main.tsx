import { render } from "preact";
import { keepSampling } from "./server/samples";
import { keepConnected } from "./server/session";
import { App } from "./views/app";

void keepSampling();
void keepConnected();
render(<App />, document.body);
