//! `[search]`: finds the best systems over the nodes and adds them to the candidates of the file.

use strategy::search::{SearchQuestion, Unreliability, search};
use strategy::{Question, ReadFractions};
use transport::NodeId;

use crate::error::PlanError;
use crate::plan::{Candidate, Plan, Search};

impl Plan {
    /// Runs the `[search]` section, and appends the Pareto-optimal systems as candidates, best
    /// first.
    ///
    /// Does nothing if the plan has no such section or was already searched. The search stops early
    /// if `is_on_time` returns false. The candidates found then report this in
    /// [`Outcome::unknown`](crate::Outcome::unknown), quoting `limit`, such as `60 s`.
    ///
    /// # Errors
    ///
    /// No system over these nodes satisfies the limits.
    pub fn search(
        &mut self,
        limit: &str,
        is_on_time: impl FnMut() -> bool,
    ) -> Result<(), PlanError> {
        let Some(section) = &self.search else {
            return Ok(());
        };

        let failed = |error: &dyn std::fmt::Display| self.error_at(&section.location, error);
        let question = question(self, section).map_err(|error| failed(&error))?;
        let costs_of = |node: &NodeId| self.costs_of(*node);
        let nodes = section.nodes.iter().copied();
        let outcome = search(nodes, costs_of, &question, is_on_time);
        let outcome = outcome.map_err(|error| failed(&error))?;

        let (looked_at, unsolved) = (outcome.looked_at, outcome.unsolved);
        if outcome.front.is_empty() && outcome.is_complete && unsolved == 0 {
            return Err(failed(&format_args!(
                "none of the {looked_at} systems over these nodes satisfies the limits and tolerates {} failures",
                section.resilience_min
            )));
        }

        let subject = if outcome.front.is_empty() {
            "whether there is a system that satisfies the limits"
        } else {
            "whether there is a better system"
        };
        let mut open = Vec::new();
        if !outcome.is_complete {
            open.push(format!(
                "{subject}: {looked_at} systems were examined in {limit}, and more remain"
            ));
        }
        if unsolved > 0 {
            open.push(format!(
                "{subject}: {unsolved} systems could not be solved because of rounding errors"
            ));
        }

        let mut found = Vec::new();
        for (index, each) in outcome.front.into_iter().take(section.found_max).enumerate() {
            let name = self.unique_name(&format!("found {}", index + 1));
            let candidate = Candidate::of_system(&name, each.system, self.options.clone());
            found.push(candidate.map_err(|error| failed(&error))?);
        }
        self.candidates.extend(found);
        self.search = None;
        self.open = open;
        Ok(())
    }
}

fn question(plan: &Plan, section: &Search) -> Result<SearchQuestion, String> {
    let fractions =
        ReadFractions::weighted(&plan.read_fractions).map_err(|error| error.to_string())?;
    let options = &plan.options;
    let question = Question {
        limits: options.limits,
        failures: options.failures,
        ..Question::new(options.objective, fractions)
    };
    let all = SearchQuestion::new(question);

    let of = |node: &NodeId| plan.nodes.get(node.0 as usize);
    let failure = |node: &NodeId| of(node).and_then(|node| node.failure).unwrap_or(0.0);
    let zone = |node: &NodeId| of(node).and_then(|node| node.zone);
    let unreliability = plan.has_failures().then(|| Unreliability {
        node_failures: section.nodes.iter().map(failure).collect(),
        zones: if plan.zones.is_empty() {
            Vec::new()
        } else {
            section.nodes.iter().map(zone).collect()
        },
        zone_failures: plan.zones.iter().map(|zone| zone.failure.unwrap_or(0.0)).collect(),
    });
    Ok(SearchQuestion {
        resilience_min: section.resilience_min,
        unreliability,
        unavailability_max: section.unavailability_max,
        depth_max: section.depth_max.unwrap_or(all.depth_max),
        ..all
    })
}
