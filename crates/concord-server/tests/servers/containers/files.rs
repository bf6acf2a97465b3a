//! Parsers for the files in `deploy/`. They support only the features that those files use, and
//! panic on any other.

use std::path::PathBuf;
use std::time::Duration;

use serde_norway::Value;

const DOCKERFILE: &str = include_str!("../../../deploy/Dockerfile");
const COMPOSE: &str = include_str!("../../../deploy/compose.yaml");
const KUBERNETES: &str = include_str!("../../../deploy/kubernetes.yaml");
const GUIDE: &str = include_str!("../../../docs/containers.md");

/// The default of `--step-limit`.
const STEP_LIMIT_S: u64 = 10;

pub(super) const NAMESPACE: &str = "shop";

/// Everything that an engine needs to run one container.
#[derive(Clone, Default)]
pub(super) struct Spec {
    pub(super) host: String,
    /// The name by which other containers reach it.
    pub(super) name: String,
    /// The path of the binary in the image.
    pub(super) binary: String,
    /// The file at that path, if it is not the binary under test.
    pub(super) release: Option<PathBuf>,
    pub(super) user: String,
    pub(super) entrypoint: Vec<String>,
    pub(super) arguments: Vec<String>,
    /// Environment variables. A later entry overrides an earlier one.
    pub(super) variables: Vec<(String, String)>,
    /// The name of its volume, and the mount point.
    pub(super) volume: (String, String),
    /// The names of secrets, and their mount points.
    pub(super) secrets: Vec<(String, String)>,
    pub(super) client_port: u16,
    pub(super) liveness: Option<Probe>,
    pub(super) readiness: Option<Probe>,
    /// How long it may take to exit after SIGTERM.
    pub(super) grace: Duration,
}

#[derive(Clone)]
pub(super) enum Probe {
    Http { path: String, port: u16, timeout: Duration },
    Command(Vec<String>),
}

/// A container of the image, with the defaults of Docker.
pub(super) fn image(host: &str) -> Spec {
    let grace = Duration::from_secs(10);
    let mut spec = Spec { host: host.into(), name: host.into(), grace, ..Spec::default() };
    let text = DOCKERFILE.replace("\\\n", " ");
    let (_, stage) = text.rsplit_once("\nFROM ").expect("a last stage");
    let argv = |json| serde_json::from_str::<Vec<String>>(json).expect("the exec form");

    for line in stage.lines().skip(1).filter(|line| !line.starts_with('#')) {
        let (instruction, rest) = line.split_once(' ').expect("an instruction");
        let after = |separator| rest.rsplit_once(separator).expect(separator).1;
        match instruction {
            "RUN" => {}
            "COPY" => spec.binary = after(" ").into(),
            "USER" => spec.user = after(":").into(),
            "ENV" => spec.set(rest.split('=').next().expect("a name"), after("=")),
            "VOLUME" => spec.volume = (host.into(), rest.into()),
            "EXPOSE" => spec.client_port = port(rest.split(' ').next().expect("a port")),
            "HEALTHCHECK" => spec.readiness = Some(Probe::Command(argv(after(" CMD ")))),
            "ENTRYPOINT" => spec.entrypoint = argv(rest),
            "CMD" => spec.arguments = argv(rest),
            _ => panic!("unsupported instruction {instruction}"),
        }
    }
    assert!(spec.user.parse::<u32>().is_ok_and(|user| user > 0), "the user is root, or a name");
    spec
}

/// The services of the Compose file.
pub(super) fn compose() -> Vec<Spec> {
    let mut file: Value = serde_norway::from_str(COMPOSE).expect("YAML");
    file.apply_merge().expect("merge keys");
    let service = |(name, service): (&Value, &Value)| {
        let ignored = "image pull_policy read_only cap_drop restart";
        assert_known_keys(
            service,
            ignored,
            "hostname environment secrets stop_grace_period ports volumes",
        );

        let mut spec = image(text(&service["hostname"]));
        spec.name = text(name).into();
        for (name, value) in service["environment"].as_mapping().expect("variables") {
            spec.set(text(name), text(value));
        }

        let (volume, path) = text(&service["volumes"][0]).split_once(':').expect("a volume");
        assert!(file["volumes"].get(volume).is_some(), "{volume} is not declared");
        spec.volume = (volume.into(), path.into());
        for secret in list(&service["secrets"]).iter().map(text) {
            spec.secrets.push((
                text(&file["secrets"][secret]["file"]).into(),
                format!("/run/secrets/{secret}"),
            ));
        }
        spec.client_port = port(text(&service["ports"][0]).rsplit(':').next().expect("a port"));
        spec.grace =
            humantime::parse_duration(text(&service["stop_grace_period"])).expect("a duration");
        spec
    };
    file["services"].as_mapping().expect("services").iter().map(service).collect()
}

/// The script in a shell variable of the guide's upgrade.
pub(super) fn upgrade_script(variable: &str) -> &'static str {
    let (_, rest) = upgrade_guide().split_once(&format!("$ {variable}='")).expect("the variable");
    rest.split('\'').next().expect("a script")
}

fn upgrade_guide() -> &'static str {
    GUIDE.split_once("\n## Upgrading from a release before 0.2.0").expect("the section").1
}

/// The objects of the Kubernetes manifest.
pub(super) struct Manifest {
    set: Value,
    client_service: Value,
}

impl Manifest {
    /// Reads the file, and checks the settings on which the test's controller relies.
    pub(super) fn read() -> Self {
        let parse = |document| serde_norway::from_str(document).expect("YAML");
        let objects: Vec<Value> = KUBERNETES.split("\n---\n").map(parse).collect();
        let [headless, client_service, budget, set] = objects.try_into().expect("four objects");

        let labels = &set["spec"]["template"]["metadata"]["labels"];
        assert!(labels.is_mapping());
        for service in [&headless, &client_service] {
            assert_eq!(service["spec"]["selector"], *labels);
        }
        for object in [&budget, &set] {
            assert_eq!(object["spec"]["selector"]["matchLabels"], *labels);
        }
        assert_eq!(set["spec"]["serviceName"], headless["metadata"]["name"]);
        assert_eq!(headless["spec"]["clusterIP"], "None");
        assert_eq!(headless["spec"]["publishNotReadyAddresses"], true);
        assert_eq!(budget["spec"]["maxUnavailable"], 1);
        assert_eq!(set["spec"]["podManagementPolicy"], "Parallel");
        assert!(
            set["spec"]["persistentVolumeClaimRetentionPolicy"].is_null(),
            "claims are retained"
        );
        assert!(set["spec"]["updateStrategy"].is_null(), "a rollout replaces one pod at a time");
        assert_eq!(set["spec"]["template"]["spec"]["enableServiceLinks"], false);

        // A slow command blocks the leader and then the followers. The Service must outlast both.
        let probe = &set["spec"]["template"]["spec"]["containers"][0]["readinessProbe"];
        let failing_s = number(&probe["periodSeconds"]) * (number(&probe["failureThreshold"]) - 1);
        assert!(failing_s > 2 * STEP_LIMIT_S);
        Self { set, client_service }
    }

    /// Edits the manifest as the guide's row for this task says. A later `kubectl apply` would undo
    /// any other way to scale.
    pub(super) fn follow_guide(&mut self, task: &str) {
        let row = GUIDE.lines().find(|line| line.starts_with(&format!("| {task} |")));
        let mut commands = row.expect("a row for the task").split('`').skip(1).step_by(2);
        let replicas = commands.find_map(|text| text.strip_prefix("replicas: "));
        let replicas: u64 = replicas.expect("an edit of the manifest").parse().expect("a number");
        assert_eq!(commands.next(), Some("kubectl apply -f kubernetes.yaml"));
        self.set["spec"]["replicas"] = replicas.into();
    }

    /// Edits the manifest as this step of the guide's upgrade says.
    pub(super) fn follow_upgrade_step(&mut self, number: u32) {
        let step = upgrade_guide().lines().rfind(|line| line.starts_with(&format!("{number}. ")));
        let mut texts = step.expect("the step").split('`');
        let replicas = texts.find_map(|text| text.strip_prefix("replicas: ")?.parse::<u64>().ok());
        self.set["spec"]["replicas"] = replicas.expect("an edit of the manifest").into();
    }

    /// The pods that the controller keeps once this manifest is applied.
    pub(super) fn pods(&self) -> Vec<Spec> {
        (0..self.replicas()).map(|ordinal| self.pod(ordinal)).collect()
    }

    fn replicas(&self) -> usize {
        number(&self.set["spec"]["replicas"]) as usize
    }

    /// The domain of the pods.
    pub(super) fn domain(&self) -> String {
        format!("{}.{NAMESPACE}.svc.cluster.local", text(&self.set["spec"]["serviceName"]))
    }

    /// The name that clients use.
    pub(super) fn client_name(&self) -> String {
        format!("{}.{NAMESPACE}.svc", text(&self.client_service["metadata"]["name"]))
    }

    fn pod(&self, ordinal: usize) -> Spec {
        let pod = &self.set["spec"]["template"]["spec"];
        let container = &pod["containers"][0];
        let ignored = "name image imagePullPolicy resources securityContext";
        assert_known_keys(
            container,
            ignored,
            "args env ports livenessProbe readinessProbe volumeMounts",
        );

        let mut spec = image(&format!("{}-{ordinal}", text(&self.set["metadata"]["name"])));
        spec.name = format!("{}.{}", spec.host, self.domain());
        for variable in list(&container["env"]) {
            let value = match variable["valueFrom"]["fieldRef"]["fieldPath"].as_str() {
                Some("metadata.name") => spec.host.clone(),
                Some("metadata.namespace") => NAMESPACE.into(),
                _ => spec.expand(text(&variable["value"])),
            };
            spec.set(text(&variable["name"]), &value);
        }
        spec.arguments = list(&container["args"]).iter().map(|it| spec.expand(text(it))).collect();

        for mount in list(&container["volumeMounts"]) {
            let (name, path) = (&mount["name"], text(&mount["mountPath"]).to_owned());
            if *name == self.set["spec"]["volumeClaimTemplates"][0]["metadata"]["name"] {
                spec.volume = (format!("{}-{}", text(name), spec.host), path);
            } else {
                let secret = text(&named(&pod["volumes"], name)["secret"]["secretName"]);
                spec.secrets.push((secret.into(), path));
            }
        }

        let port = |name| number(&named(&container["ports"], name)["containerPort"]) as u16;
        spec.client_port = port(&self.client_service["spec"]["ports"][0]["targetPort"]);
        [spec.liveness, spec.readiness] = ["livenessProbe", "readinessProbe"].map(|name| {
            let (probe, request) = (&container[name], &container[name]["httpGet"]);
            let (path, port) = (text(&request["path"]).into(), port(&request["port"]));
            let timeout = Duration::from_secs(number(&probe["timeoutSeconds"]));
            Some(Probe::Http { path, port, timeout })
        });
        spec.grace = Duration::from_secs(number(&pod["terminationGracePeriodSeconds"]));
        spec
    }
}

impl Spec {
    pub(super) fn set(&mut self, name: &str, value: &str) {
        self.variables.push((name.into(), value.into()));
    }

    /// Replaces each `$(NAME)` of an earlier variable, as Kubernetes does.
    fn expand(&self, text: &str) -> String {
        let replace = |text: String, (name, value): &(String, String)| {
            text.replace(&format!("$({name})"), value)
        };
        self.variables.iter().fold(text.into(), replace)
    }
}

/// Fails if the object has a key that the test would overlook.
fn assert_known_keys(object: &Value, ignored: &str, used: &str) {
    for key in object.as_mapping().expect("an object").keys().map(text) {
        let is_known = ignored.split(' ').chain(used.split(' ')).any(|known| known == key);
        assert!(is_known, "unsupported key {key}");
    }
}

fn named<'a>(all: &'a Value, name: &Value) -> &'a Value {
    let found = list(all).iter().find(|element| element["name"] == *name);
    found.unwrap_or_else(|| panic!("no element is named {name:?}"))
}

#[track_caller]
fn text(value: &Value) -> &str {
    value.as_str().expect("a string")
}

#[track_caller]
fn list(value: &Value) -> &[Value] {
    value.as_sequence().expect("a list")
}

#[track_caller]
fn number(value: &Value) -> u64 {
    value.as_u64().expect("a number")
}

fn port(text: &str) -> u16 {
    text.parse().expect("a port")
}
